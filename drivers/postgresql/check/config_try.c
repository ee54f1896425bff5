/* Would the server take a configuration document? Its own program reads the values (`postgres -C`), the running server the
 * access rules; nothing is put into force. */
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/hba.h"

#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CANDIDATE      "candidate.conf"
#define REMOTE_APPLY   "synchronous_commit = 'remote_apply'\n"
#define TOOL_LIMIT_MS  5000
#define QUERY_LIMIT_MS 2000

/* "2026-.. [7] LOG:  invalid value .." without what stands before the sentence. Cuts text there. */
static const char *sentence(char *text, const char *mark, char **ret_after)
{
	char *at = strstr(text, mark);

	if (at == NULL)
		return NULL;
	at += strlen(mark);
	at += strspn(at, " ");
	*ret_after = at + strcspn(at, "\n");
	return at;
}

/* What the program complained about: the first line of its log, and the hint that comes with it. */
static int explain(struct buf *said, struct err *e)
{
	char *end = NULL, *hint_end = NULL, *at = said->data;
	const char *what = NULL, *hint = NULL, *skipped;

	/* Files that may be missing are mentioned too. */
	while (at != NULL && (what = sentence(at, "LOG:", &end)) != NULL &&
	       (skipped = strstr(what, "skipping missing")) != NULL && skipped < end)
		at = end;
	if (at != NULL && what == NULL)
		what = sentence(at, "FATAL:", &end);
	if (what == NULL)
		return (int)e->code;
	if (*end == '\n') {
		char *next = end + 1;

		*end = '\0';
		next[strcspn(next, "\n")] = '\0';
		hint = sentence(next, "HINT:", &hint_end);
	}
	return err_set(e, ERR_INVAL, "%.150s%s%.80s", what, hint != NULL ? ": " : "", hint != NULL ? hint : "");
}

static int ask_program(struct driver_ctx *ctx, const char *variable, struct buf *said, struct err *e)
{
	char program[DRIVER_PATH_SIZE], conf[DRIVER_PATH_SIZE + 16], path[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "-D", ctx->inst->data_dir, "-c", conf, "--lc_messages=C", "-C", variable, NULL};
	struct tool t = {.argv = argv, .limit_ms = TOOL_LIMIT_MS};

	TRY(pg_find_program(ctx, "postgres", program, e));
	snprintf(conf, sizeof conf, "config_file=%s", driver_path(ctx, CANDIDATE, path));
	buf_clear(said);
	return tool_run(&t, said, e);
}

/* The value is its last line; what it logs stands before. */
static int ask_number(struct driver_ctx *ctx, const char *variable, struct buf *said, unsigned long *ret, struct err *e)
{
	TRY(ask_program(ctx, variable, said, e));
	if (said->len == 0)
		return err_set(e, ERR_PROTOCOL, "postgres -C %s printed nothing", variable);
	const char *end = memrchr(said->data, '\n', said->len - 1);
	*ret = strtoul(end != NULL ? end + 1 : said->data, NULL, 10);
	return ERR_OK;
}

/* Values first. Then as far into a start as it goes: to the lock of the running server, behind the check of what does not go
 * together. That variable came with PostgreSQL 15; older programs do not know it. */
static int try_values(struct driver_ctx *ctx, struct buf *said, struct err *e)
{
	unsigned long connections = 0, reserved = 0;

	TRY(ask_number(ctx, "max_connections", said, &connections, e));
	int rc = ask_program(ctx, "shared_memory_size", said, e);
	if (rc != ERR_IO || said->data == NULL)
		return rc;
	if (strstr(said->data, "lock file") != NULL)
		return ERR_OK;
	if (strstr(said->data, "\"shared_memory_size\"") == NULL)
		return rc;
	/* All that a start before PostgreSQL 15 checks of settings together, but for wal_level, which is ours. */
	TRY(ask_number(ctx, "superuser_reserved_connections", said, &reserved, e));
	if (reserved >= connections)
		return err_set(e, ERR_INVAL, "superuser_reserved_connections (%lu) must be less than max_connections (%lu)",
		               reserved, connections);
	return ERR_OK;
}

/* The one of them that may be raised. */
static bool is_good_wal_level(const char *setting)
{
	static const char logical[] = "wal_level = 'logical'\n", replica[] = "wal_level = 'replica'\n";

	return strncmp(setting, logical, sizeof logical - 1) == 0 || strncmp(setting, replica, sizeof replica - 1) == 0;
}

/* ALTER SYSTEM may raise it, which has no effect in any other part of the document. */
static bool is_persisted_remote_apply(const char *text, const char *setting)
{
	return strncmp(setting, REMOTE_APPLY, strlen(REMOTE_APPLY)) == 0 &&
	       strstr(text, DOCUMENT_PERSISTED " set " REMOTE_APPLY) != NULL;
}

static int refuse_ours(const struct driver_ctx *ctx, const char *text, const char *settings, struct err *e)
{
	char name[64];
	const char *why;

	for (; *settings != '\0'; settings += strcspn(settings, "\n") + 1) {
		if (sscanf(settings, "%63[a-z0-9_.]", name) != 1 || is_good_wal_level(settings) ||
		    is_persisted_remote_apply(text, settings))
			continue;
		why = group_conf_refusal(ctx, name);
		if (why == NULL && strncmp(settings, "ssl = 'off'\n", 12) == 0 && pg_auth(ctx) != AUTH_OFF)
			why = "the group's replication_auth needs it";
		if (why != NULL)
			return err_set(e, ERR_REFUSED, "%s is managed by mha4rdb: %s", name, why);
	}
	return ERR_OK;
}

static int write_candidate(struct driver_ctx *ctx, const char *text, const char *scope, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {};

	buf_printf(&conf, "include_if_exists '%s'\n", driver_path(ctx, PG_CONF, path));
	document_pick(text, "all", "set", &conf);
	if (strcmp(scope, "all") != 0)
		document_pick(text, scope, "set", &conf);
	return file_update(driver_path(ctx, CANDIDATE, path), conf.data, NULL, e);
}

static int try_settings(struct driver_ctx *ctx, const char *text, const char *scope, struct err *e)
{
	AUTO(buf_done) struct buf own = {}, said = {};

	document_pick(text, scope, "set", &own);
	TRY(refuse_ours(ctx, text, own.data != NULL ? own.data : "", e));
	TRY(write_candidate(ctx, text, scope, e));
	int rc = try_values(ctx, &said, e);
	if (rc == ERR_IO)
		return explain(&said, e);
	return rc;
}

static int is_fixed_at_start(struct driver_ctx *ctx, const char *name, bool *ret, struct err *e)
{
	char sql[200], context[32] = "";

	snprintf(sql, sizeof sql, "SELECT context FROM pg_settings WHERE name = '%.63s'", name);
	TRY(pg_query_text(ctx, sql, context, sizeof context, e));
	*ret = strcmp(context, "postmaster") == 0;
	return ERR_OK;
}

/* A role changes without a restart, so what needs one cannot depend on it. */
static int refuse_fixed_at_start(struct driver_ctx *ctx, const char *text, const char *role, struct err *e)
{
	AUTO(buf_done) struct buf own = {};
	char name[64];
	bool is_fixed;

	document_pick(text, role, "set", &own);
	for (const char *at = own.data != NULL ? own.data : ""; *at != '\0'; at += strcspn(at, "\n") + 1) {
		if (sscanf(at, "%63[a-z0-9_.]", name) != 1)
			continue;
		TRY(is_fixed_at_start(ctx, name, &is_fixed, e));
		if (is_fixed)
			return err_set(e, ERR_REFUSED, "%s:%s requires a restart, but roles change without one: set it for all",
			               role, name);
	}
	return ERR_OK;
}

/* Refuses to lower a parameter below what is in use. The candidate file is that of `scope`. */
static int try_minimums(struct driver_ctx *ctx, const char *text, const char *scope, struct err *e)
{
	static const struct {
		const char *name, *minimum, *reason;
	} rules[] = {{"max_prepared_transactions", "count(*) FROM pg_prepared_xacts",
	              "commit or roll back the prepared transactions first"},
	             {"max_replication_slots", "greatest(count(*), 1) FROM pg_replication_slots",
	              "the replication slots need it"},
	             {"max_wal_senders",
	              "greatest(count(*) + 2, 4) FROM pg_replication_slots WHERE NOT temporary AND NOT slot_name ^@ 'mha__'",
	              "the replicas, the other consumers of slots and a base backup need it"}};
	AUTO(buf_done) struct buf said = {}, settings = {};

	document_pick(text, scope, "set", &settings);
	for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
		char sql[256], minimum[16] = "";
		unsigned long wanted = 0;

		if (settings.len == 0 || strstr(settings.data, rules[i].name) == NULL)
			continue;
		snprintf(sql, sizeof sql, "SELECT least(current_setting('%s')::int, (SELECT %s))", rules[i].name,
		         rules[i].minimum);
		TRY(pg_query_text(ctx, sql, minimum, sizeof minimum, e));
		TRY(ask_number(ctx, rules[i].name, &said, &wanted, e));
		if (wanted < strtoul(minimum, NULL, 10))
			return err_set(e, ERR_INVAL, "%s must be at least %s: %s", rules[i].name, minimum, rules[i].reason);
	}
	return ERR_OK;
}

/* list: an SQL literal that ends its line. A bare name is in `dir` below the server's library directory. */
static int try_library_list(struct driver_ctx *ctx, const char *name, const char *dir, const char *list, struct err *e)
{
	char missing[80] = "";
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql,
	           "SELECT coalesce(min(lib), '') FROM (SELECT lib, CASE WHEN lib !~ '/' THEN c.setting || '/%s' || lib WHEN "
	           "lib ^@ '$libdir/' THEN c.setting || substr(lib, 8) ELSE lib END AS path FROM "
	           "unnest(string_to_array(%.*s, ',')) l, btrim(l, ' \"') lib, pg_config c WHERE c.name = 'PKGLIBDIR') x "
	           "WHERE lib <> '' AND pg_stat_file(path, true) IS NULL AND pg_stat_file(path || '.so', true) IS NULL",
	           dir, (int)strcspn(list, "\n"), list);
	TRY(pg_query_text(ctx, sql.data, missing, sizeof missing, e));
	if (missing[0] != '\0')
		return err_set(e, ERR_INVAL, "%s: library \"%s\" not found on node %s: install it first", name, missing,
		               ctx->cfg->node);
	return ERR_OK;
}

/* The program does not look for them before it starts, or before a session does. */
static int try_libraries(struct driver_ctx *ctx, const char *text, struct err *e)
{
	static const struct {
		const char *name, *dir;
	} lists[] = {{"shared_preload_libraries", ""},
	             {"session_preload_libraries", ""},
	             {"local_preload_libraries", "plugins/"}};
	char mark[64];
	for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
		int len = snprintf(mark, sizeof mark, " set %s = ", lists[i].name);

		for (const char *at = text; (at = strstr(at, mark)) != NULL; at += len)
			TRY(try_library_list(ctx, lists[i].name, lists[i].dir, at + len, e));
	}
	return ERR_OK;
}

static int find_hba_error(struct driver_ctx *ctx, const char *rules, char *error, size_t size, struct err *e)
{
	static const char sql[] = "SELECT error FROM pg_hba_file_rules WHERE error IS NOT NULL ORDER BY line_number LIMIT 1";

	TRY(pg_hba_write(ctx, rules, e));
	return pg_query_text(ctx, sql, error, size, e);
}

/* The server can judge the file that it is set to read only: for a moment that is the new one. Nobody but this process lets it
 * read its files anew, and every start writes them. */
static int try_hba(struct driver_ctx *ctx, const char *rules, struct err *e)
{
	char error[160] = "";
	int rc = find_hba_error(ctx, rules, error, sizeof error, e);
	int restored = pg_hba_write(ctx, NULL, rc == ERR_OK ? e : NULL);

	TRY(rc);
	TRY(restored);
	if (error[0] != '\0')
		return err_set(e, ERR_INVAL, "hba: %s", error);
	return ERR_OK;
}

/* A failure that the current settings have too, such as for huge pages that the running server holds, says nothing. */
static int try_start(struct driver_ctx *ctx, const char *text, struct err *e)
{
	struct err why = ERR_INIT, current = ERR_INIT;
	char scope[DOCUMENT_SCOPE_SIZE];

	snprintf(scope, sizeof scope, "node:%s", ctx->cfg->node);
	TRY(write_candidate(ctx, text, scope, e));
	if (pg_trial_candidate(ctx, CANDIDATE, &why) != ERR_CONFIG)
		return ERR_OK;
	if (pg_trial(ctx, PG_CONF, &current) == ERR_CONFIG && strcmp(why.text, current.text) == 0)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "the server would not start: %.300s", why.text);
}

static int try_on_server(struct driver_ctx *ctx, const char *text, const struct buf *rules, struct err *e)
{
	if (ctx->server_pid == 0) {
		if (rules->len != 0)
			return err_set(e, ERR_REFUSED, "hba: the rules cannot be validated while the server is stopped");
		return ERR_OK;
	}
	TRY(refuse_fixed_at_start(ctx, text, "primary", e));
	TRY(refuse_fixed_at_start(ctx, text, "replica", e));
	TRY(try_libraries(ctx, text, e));
	TRY(pg_logical_try(ctx, text, e));
	if (rules->len == 0)
		return ERR_OK;
	return try_hba(ctx, rules->data, e);
}

int pg_config_try(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE], scopes[DOCUMENT_SCOPES_MAX][DOCUMENT_SCOPE_SIZE];
	AUTO(buf_done) struct buf text = {}, rules = {};

	TRY(document_read(ctx, "candidate", &text, e));
	TRY(pg_hba_check_removal(ctx, text.data, e));
	unsigned count = document_scopes(text.data, scopes);
	for (unsigned i = 0; i < count; i++) {
		TRY(try_settings(ctx, text.data, scopes[i], e));
		if (ctx->server_pid != 0)
			TRY(try_minimums(ctx, text.data, scopes[i], e));
		document_pick(text.data, scopes[i], "hba", &rules);
	}
	TRY(try_on_server(ctx, text.data, &rules, e));
	if (count > 0 && file_exists(driver_path(ctx, PG_CONF, path)))
		TRY(try_start(ctx, text.data, e));
	if (order != NULL && order->type == DBD_CONFIG_TRY)
		document_note_restarts(ctx, text.data, is_fixed_at_start);
	return file_remove(driver_path(ctx, CANDIDATE, path), e);
}
