/* FROM: tables, subqueries, functions and joins. */
#ifndef STORE_FRONTEND_FROM_H
#define STORE_FRONTEND_FROM_H

#include "store/frontend/translate/translator.h"

/* Add the query's items to the current scope. Returns their SQL, without the word FROM. */
const char *from_translate(struct translator *t, const struct query *q);

/* The only source of a SELECT. NULL: it has none or a join, or it is another kind of query. */
const struct from_item *from_only_item(const struct query *q);

/* NULL, with 42P01: there is none. */
const struct relation *from_find_table(struct translator *t, const struct from_item *table);

void from_rename(struct translator *t, const struct list *columns, const struct list *aliases);

/* A call of json_each() that uses no other source of its query, as a source that a join can index. */
const char *from_indexable(struct translator *t, const char *rows);

#endif
