/* The running server's settings and access rules, with their sources. */
#include "drivers/check/effective.h"

#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/server/group_conf.h"

#include <stdio.h>
#include <string.h>

#define FILE_MAX (1 << 20)

enum column { NAME, VALUE, SOURCE, IS_PENDING };

/* The files tell what this session's own values hide, and the parameters of extensions that are not loaded. */
static const char settings_sql[] =
        "SELECT coalesce(s.name, f.name), "
        "CASE WHEN starts_with(s.name, 'tcp_') THEN s.reset_val " /* a Unix socket shows 0 */
        "WHEN is_shown THEN current_setting(s.name) ELSE coalesce(f.setting, s.boot_val) END, "
        "CASE WHEN is_shown THEN coalesce(s.sourcefile, s.source) ELSE coalesce(f.sourcefile, 'default') END, "
        "s.pending_restart "
        "FROM (SELECT *, source NOT IN ('client', 'session', 'user', 'database', 'database user', 'global') AS is_shown "
        "FROM pg_settings) s "
        "FULL JOIN (SELECT * FROM pg_file_settings WHERE applied) f ON lower(f.name) = lower(s.name) "
        "ORDER BY lower(coalesce(s.name, f.name))";

static bool is_file(const struct driver_ctx *ctx, const char *source, const char *name)
{
	char path[DRIVER_PATH_SIZE];

	return strcmp(source, driver_path(ctx, name, path)) == 0;
}

/* Our files mix the user's settings with ours. */
static const char *name_source(const struct driver_ctx *ctx, const char *name, const char *source, const char *document,
                               const struct buf *of_node)
{
	char line[PG_CONF_NAME_SIZE + 16], lower[PG_CONF_NAME_SIZE];

	snprintf(line, sizeof line, "%s = 0", name);
	pg_conf_parse(line, lower, NULL);
	snprintf(line, sizeof line, " set %s = ", lower);
	if (is_file(ctx, source, PG_GROUP_CONF) && strstr(document, line) != NULL)
		return EFFECTIVE_GROUP;
	if (is_file(ctx, source, PG_CONF) && pg_conf_get(of_node, lower) != NULL && group_conf_refusal(ctx, lower) == NULL)
		return EFFECTIVE_NODE;
	if (strncmp(source, ctx->state_dir, strlen(ctx->state_dir)) == 0 || strcmp(source, "command line") == 0)
		return EFFECTIVE_OURS;
	if (strstr(source, "/postgresql.auto.conf") != NULL)
		return "ALTER SYSTEM";
	return strcmp(source, "override") == 0 ? EFFECTIVE_DEFAULT : source;
}

static int list_settings(struct driver_ctx *ctx, struct effective *ret, struct err *e)
{
	AUTO(buf_done) struct buf document = {}, of_node = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(document_read(ctx, "current", &document, e));
	TRY(pg_query(ctx, settings_sql, EFFECTIVE_LIMIT_MS, &r, e));
	pg_conf_add_node(&of_node, ctx);
	for (int row = 0; row < PQntuples(r); row++) {
		const char *name = PQgetvalue(r, row, NAME);
		AUTO(buf_done) struct buf source = {};

		buf_puts(&source, name_source(ctx, name, PQgetvalue(r, row, SOURCE), document.data, &of_node));
		if (PQgetvalue(r, row, IS_PENDING)[0] == 't')
			buf_puts(&source, "; a new value waits for a restart");
		effective_add_setting(ret, name, PQgetvalue(r, row, VALUE), source.data);
	}
	return ERR_OK;
}

static bool is_rule_of_node(const struct driver_ctx *ctx, const char *rule)
{
	for (unsigned i = 0; i < ctx->inst->hba_count; i++)
		if (strcmp(ctx->inst->hba[i], rule) == 0)
			return true;
	return false;
}

/* The file has the group's rules in their order, before those of node.yaml. */
static int list_rules(const struct driver_ctx *ctx, struct effective *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf file = {}, of_group = {};

	TRY(file_read_tail(driver_path(ctx, PG_HBA, path), FILE_MAX, &file, e));
	TRY(group_conf_hba(ctx, &of_group, e));
	char *group_rest = of_group.data;
	const char *expected = strsep(&group_rest, "\n");
	for (char *rest = file.data; rest != NULL;) {
		const char *rule = strsep(&rest, "\n"), *source = is_rule_of_node(ctx, rule) ? EFFECTIVE_NODE : EFFECTIVE_OURS;

		if (expected != NULL && strcmp(rule, expected) == 0) {
			source = EFFECTIVE_GROUP;
			expected = strsep(&group_rest, "\n");
		}
		if (rule[0] != '\0' && rule[0] != '#')
			effective_add_rule(ret, rule, source);
	}
	return ERR_OK;
}

int pg_list_effective(struct driver_ctx *ctx, struct effective *ret, struct err *e)
{
	TRY(list_settings(ctx, ret, e));
	return list_rules(ctx, ret, e);
}
