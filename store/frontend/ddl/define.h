/* Columns and constraints as the client wrote them, turned into what SQLite stores. */
#ifndef STORE_FRONTEND_DEFINE_H
#define STORE_FRONTEND_DEFINE_H

#include "store/frontend/ddl/planner.h"
#include "store/frontend/translate/translate.h"

/* The integer type of SERIAL, BIGSERIAL and their like; 0: it is none of them. */
uint32_t define_serial_type(const struct token *t);

/* The columns and parts of the table from these positions on have just been read. */
[[nodiscard]] int define_items(struct planner *p, json_t *table, size_t first_column, size_t first_part);

/* Give the column the type with this text. *ret has oid 0 for a type of the sqlite dialect that PostgreSQL lacks. */
[[nodiscard]] int define_type(struct planner *p, json_t *column, const char *text, struct sqltype *ret);

/* Replace the column's default; expr NULL removes it. */
[[nodiscard]] int define_default(struct planner *p, json_t *table, json_t *column, const char *expr);

[[nodiscard]] int define_read_collation(struct planner *p); /* behind COLLATE */
/* The same with SQLite's text. */
void define_stored_default(struct planner *p, json_t *table, const char *column, const char *stored);

void define_not_null(json_t *table, const char *column);

/* An expression of the postgresql dialect over the table's columns (table may be NULL), assigned to the type. NULL: an error.
 */
const char *define_translate(struct planner *p, const json_t *table, const char *expr, struct sqltype type,
                             enum stored_place place);

/* An expression of the sqlite dialect. NULL: an error. */
const char *define_rewrite(struct planner *p, const char *expr);

/* ("a", "b") */
const char *define_name_list(struct planner *p, const json_t *names);

/* Whether SQLite disregards trailing blanks when it compares the column. False: that is so already. */
bool define_trimming(json_t *table, const char *column, bool trims);

#endif
