/* Reads PostgreSQL's configuration files, for decisions that have to be made before a server runs. Invalid lines are skipped:
 * the server reports them. The result is a buffer of settings, in which the last one of a name wins. */
#ifndef DRIVERS_PGBASE_SERVER_CONF_FILE_H
#define DRIVERS_PGBASE_SERVER_CONF_FILE_H

#include "drivers/common/driver.h"

#include "core/base/str.h"

struct pg_conf_line {
	const char *file, *text;  /* text ends at a newline */
	const char *name, *value; /* name is in lower case; "" if the line sets nothing */
	unsigned number;          /* in the file, from 1 */
	bool is_include;          /* the included lines follow */
};
typedef void pg_conf_visit_fn(void *arg, const struct pg_conf_line *line);

#define PG_CONF_NAME_SIZE 128

/* Parse one line, which ends at a newline. ret_name is in lower case, and "" if the line sets nothing. The unquoted value is
 * appended to `value`, which may be NULL. */
void pg_conf_parse(const char *line, char ret_name[PG_CONF_NAME_SIZE], struct buf *value);

/* Whether the line sets name. Names are case-insensitive. */
bool pg_conf_line_sets(const char *line, const char *name);

/* Call visit for each line of a file and of those that it includes. */
void pg_conf_visit(const char *path, pg_conf_visit_fn *visit, void *arg);

void pg_conf_add(struct buf *conf, const char *name, const char *value);

/* Walk through the names, each one once, starting with NULL. NULL at the end. */
const char *pg_conf_next(const struct buf *conf, const char *previous);

/* Append the settings of a file and of those that it includes. A missing file has none. */
void pg_conf_add_file(struct buf *conf, const char *path);

/* Append those of postgresql.conf and of node.yaml. */
void pg_conf_add_user(struct buf *conf, const struct driver_ctx *ctx);

/* Append only those of node.yaml. */
void pg_conf_add_node(struct buf *conf, const struct driver_ctx *ctx);

/* Append those of ALTER SYSTEM. */
void pg_conf_add_auto(struct buf *conf, const struct driver_ctx *ctx);

/* Both, and between them those of the group. The result is returned: buf_done. */
[[nodiscard]] struct buf pg_conf_read_all(const struct driver_ctx *ctx);

/* name: in lower case. The unquoted value, borrowed from conf; NULL if it is not set. */
const char *pg_conf_get(const struct buf *conf, const char *name);

/* Whether the value is `value`, ignoring case and the spelling of Booleans. */
bool pg_conf_is(const struct buf *conf, const char *name, const char *value);

/* text as a value in a configuration file. */
void pg_add_setting(struct buf *b, const char *text);

#endif
