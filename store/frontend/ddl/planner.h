/* What the parts of the planner share: the position in the statement, the schema as the statement changes it, and the steps. */
#ifndef STORE_FRONTEND_PLANNER_H
#define STORE_FRONTEND_PLANNER_H

#include "store/frontend/ddl/ddl_plan.h"
#include "store/frontend/text/table_def.h"

#include <jansson.h>

struct planner {
	const struct ddl_input *in;
	struct ddl_plan *out;
	struct sqlerr *e; /* of every function that returns ERR_SQL or NULL for an error */
	struct words w;
	struct token last_name; /* of the last planner_name() */
	json_t *objects;        /* objects_list(); one that is dropped loses its type, and a table that is used gains "def" */
	json_t *steps;          /* script.h */
	json_t *kept;           /* what planner_keep() owns */
	bool is_rehearsal;
	bool is_skipped; /* IF [NOT] EXISTS leaves it undone, so it may repeat a definition that would be refused today */
};

/* Takes value and frees it when the planning ends. */
json_t *planner_keep(struct planner *p, json_t *value);

/* A text that lasts until the planning ends. The format is sqlite3_mprintf's: "%w" quotes a name and %Q a text. */
const char *planner_format(struct planner *p, const char *format, ...);

/* --- reading --- */

bool planner_eat(struct planner *p, const char *words); /* all of them, or none */
bool planner_eat_symbol(struct planner *p, char symbol);
int planner_syntax_error(struct planner *p);
[[nodiscard]] int planner_expect_end(struct planner *p);
int planner_refuse(struct planner *p, const char *what, const char *hint); /* "<what> is not supported" */

const char *planner_name(struct planner *p);        /* NULL: an error */
const char *planner_object_name(struct planner *p); /* the same behind an optional "public." */
const char *planner_new_name(struct planner *p);    /* the same, if a user's object may have it */
json_t *planner_object_names(struct planner *p);    /* a list with commas; borrowed */
json_t *planner_dropped_names(struct planner *p);   /* the same, of relations that are dropped or emptied (name_case.h) */

/* The text up to the next comma or the word `stop` (may be NULL) outside parentheses. */
const char *planner_expression(struct planner *p, const char *stop);

/* An optional CASCADE (true) or RESTRICT. */
bool planner_eat_cascade(struct planner *p);
/* OWNER TO role changes nothing: tables have no owners. */
bool planner_eat_owner(struct planner *p);

/* Read what IF [NOT] EXISTS leaves undone. `read` plans it for a table that has every column, and the plan is discarded. Only
 * wrong or unsupported syntax fails, so `read` must have consumed its words before it reports anything else. */
[[nodiscard]] int planner_rehearse(struct planner *p, int (*read)(struct planner *p, json_t *table));
[[nodiscard]] int planner_forgive(struct planner *p, int rc); /* ERR_OK for an error that a rehearsal disregards */

/* --- the schema --- */

/* A table, view or index, without regard to case; NULL: there is none. */
json_t *planner_find(const struct planner *p, const char *name);

/* The view of planner_store_note(), by its exact name; NULL: there is none. */
json_t *planner_find_note(const struct planner *p, const char *view);

/* The relation that the name refers to in this dialect, if it has the type and may be changed; NULL: an error. */
json_t *planner_require(struct planner *p, const char *name, const char *type);

/* The definition of a table or view. Changes to it are carried out if planner_change() is called. */
json_t *planner_def(json_t *object);
json_t *planner_require_column(struct planner *p, const json_t *table, const char *name);

/* Read [public.]table.column, also of a view; NULL: an error. */
json_t *planner_read_column(struct planner *p, json_t **ret_table);

enum planner_change {
	CHANGE_DEFINITION = 1, /* the rows stay as they are on disk, and are valid */
	CHANGE_ROWS = 2,       /* the table is rebuilt, unless its rows turn out to stay as they are (in_place.h) */
};
void planner_change(json_t *table, enum planner_change change);
bool planner_has_changes(const struct planner *p);

/* --- steps --- */

void planner_step(struct planner *p, const char *kind, const char *first, const char *second);
void planner_check(struct planner *p, const char *query, const char *sqlstate, const char *text, const char *hint);
/* Create or change a view that only holds a note, for an object that SQLite lacks. */
[[nodiscard]] int planner_store_note(struct planner *p, const char *view, const json_t *note);
void planner_drop(struct planner *p, json_t *object);
void planner_note_written(struct planner *p, const char *table);

#endif
