/* What depends on a table, a column or a key: foreign keys, views and triggers. */
#ifndef STORE_FRONTEND_DEPEND_H
#define STORE_FRONTEND_DEPEND_H

#include "store/frontend/ddl/planner.h"

/* The foreign keys that refer to the table, its own included: pairs of a definition and a part. Borrowed. */
json_t *depend_referrers(struct planner *p, const char *table);

/* The columns to which a foreign key refers. Borrowed; NULL: it names none, and the parent has no primary key. */
json_t *depend_referenced_columns(const json_t *parent, const json_t *foreign_key);

/* The columns of a unique index on all rows and without expressions; otherwise NULL. Borrowed. */
json_t *depend_unique_columns(struct planner *p, const char *sql);

/* A constraint or an index makes exactly these columns unique. */
bool depend_has_unique_key(struct planner *p, const json_t *table, const json_t *columns);

/* The views that read the relation, or its column unless that is NULL. Borrowed. */
json_t *depend_views(struct planner *p, const char *relation, const char *column);

/* Something is being dropped: `what` names it for the message. With CASCADE its dependents go too; otherwise they are error
 * 2BP01. */
struct dropping {
	const char *what;
	bool is_cascade;
};
[[nodiscard]] int depend_drop_views(struct planner *p, const struct dropping *d, const char *relation, const char *column);
[[nodiscard]] int depend_drop_triggers(struct planner *p, const struct dropping *d, const char *table, const char *column);
[[nodiscard]] int depend_drop_referrer(struct planner *p, const struct dropping *d, const json_t *pair);

/* The foreign keys that refer to one of these columns and have lost their unique key. */
[[nodiscard]] int depend_drop_orphans(struct planner *p, const struct dropping *d, const json_t *table, const json_t *columns);

void depend_remove_part(json_t *table, const json_t *part);

bool depend_is_key(const json_t *part); /* a primary key or a unique constraint */

/* False: the table has no constraint or sequence of this name. Much faster than reading its definition. */
bool depend_may_name(const json_t *object, const char *name);

/* The index of a key has the constraint's name. Returns the object of its table; NULL: there is none. */
json_t *depend_table_of_key(struct planner *p, const char *name);

#endif
