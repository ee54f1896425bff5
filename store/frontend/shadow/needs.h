/* The privileges on tables that a statement needs, each with the grants of the schema that it was prepared against. It runs on
 * no other schema (store/shim/schema_check.h), so those are the grants at each of its executions. */
#ifndef STORE_FRONTEND_NEEDS_H
#define STORE_FRONTEND_NEEDS_H

#include "core/base/str.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

struct shadow;

struct need {
	char *table;
	json_t *grants; /* text/grant.h */
	unsigned privileges;
	bool is_grantable;
};

/* Zero-initialized: only a privilege on the database allows the statement. */
struct needs {
	struct need *items;
	size_t count;
	bool is_complete;      /* the items are all that it needs */
	bool takes_any;        /* one of an item's privileges is enough */
	bool has_view;         /* it uses one */
	bool is_client_commit; /* it is one of core/sql/client_commit.h */
};

void needs_add(struct needs *n, const struct shadow *sh, const char *table, unsigned privileges);
void needs_done(struct needs *n);

/* Whether a statement that SQLite has compiled is of a kind whose needs SQLite reports. */
[[nodiscard]] bool needs_are_reported(const char *sql, size_t len);

/* Whether the function reaches a table by its argument, without a check of the session's. */
[[nodiscard]] bool needs_miss_function(const char *name);

/* It is a user's table or view. */
[[nodiscard]] bool needs_is_grantable(const struct shadow *sh, const char *name);

/* The user's privileges on a table, in the shadow's schema. */
[[nodiscard]] unsigned needs_granted(const struct shadow *sh, const char *table, int64_t user_id);

/* Appends the names of the tables that the user may read, and that of the leases, as SQL texts with commas between them. */
void needs_put_readable(struct buf *out, const struct shadow *sh, int64_t user_id);

#endif
