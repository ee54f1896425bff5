/* The privileges on a table or view. They are the member "grants" of its note (table_def.h), so they share its life: an object
 * with the privileges of each user, by the user's id (docs/adr/0128-table-privileges-are-part-of-the-schema.md). */
#ifndef STORE_FRONTEND_GRANT_H
#define STORE_FRONTEND_GRANT_H

#include "core/base/str.h"
#include "core/sql/token.h"

#include <jansson.h>
#include <stdint.h>

#define GRANT_MEMBER "grants"

/* They are stored, and have PostgreSQL's order. */
enum privilege {
	PRIVILEGE_INSERT = 1,
	PRIVILEGE_SELECT = 2,
	PRIVILEGE_UPDATE = 4,
	PRIVILEGE_DELETE = 8,
	PRIVILEGE_TRUNCATE = 16,
	PRIVILEGE_ALL = 31,
	PRIVILEGE_WRITES = PRIVILEGE_ALL & ~PRIVILEGE_SELECT,
};

/* The privilege that a word names; 0: none. */
[[nodiscard]] unsigned grant_privilege(const struct token *t);

/* Appends "INSERT, SELECT". */
void grant_put_names(struct buf *out, unsigned privileges, const char *separator);

/* The grants in the stored text of a table or view. Returned; nullptr: it has none. */
[[nodiscard]] json_t *grant_read(const char *sql);

/* grants may be nullptr, here and below. */
[[nodiscard]] unsigned grant_of(const json_t *grants, int64_t user_id);
void grant_set(json_t *grants, int64_t user_id, unsigned privileges);

/* Appends the stored text with these grants in the place of its own. */
void grant_write(struct buf *out, const char *sql, const json_t *grants);

/* Appends a client's statement without the grants in its notes. */
void grant_strip(struct buf *out, const char *sql);

#endif
