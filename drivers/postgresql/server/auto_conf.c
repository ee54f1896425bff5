#include "drivers/postgresql/server/auto_conf.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/group_conf.h"

#include <string.h>

#define AUTO_CONF     "postgresql.auto.conf"
#define AUTO_CONF_MAX (1 << 20)
#define TOOL_LIMIT_MS 5000

/* A restore_command serves the recovery of one copy (restore_command.h). */
static bool is_shared(const struct driver_ctx *ctx, const char *name, const char *value)
{
	if (strcmp(name, "wal_level") == 0)
		return strcmp(value, "logical") == 0;
	if (strcmp(name, "synchronous_commit") == 0)
		return strcmp(value, "remote_apply") == 0;
	return group_conf_refusal(ctx, name) == nullptr && strcmp(name, "restore_command") != 0;
}

static bool read_entries(const struct driver_ctx *ctx, json_t *entries)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {};

	if (!pg_has_cluster(ctx) || pg_interrupted(ctx) != nullptr)
		return false;
	/* A file that cannot be read must not pass for ALTER SYSTEM RESET ALL. */
	int rc = file_read_tail(pg_data_path(ctx, AUTO_CONF, path), AUTO_CONF_MAX, &conf, nullptr);
	if (rc != ERR_OK)
		return rc == ERR_NOTFOUND;
	for (char *rest = conf.data; rest != nullptr;) {
		char name[PG_CONF_NAME_SIZE];
		AUTO(buf_done) struct buf value = {};

		pg_conf_parse(strsep(&rest, "\n"), name, &value);
		if (name[0] != '\0' && is_shared(ctx, name, value.data))
			json_object_set_new(entries, name, json_string(value.data));
	}
	return true;
}

/* After the undo of an upgrade, the group may have parameters with which the earlier version would not start. */
static bool is_unknown(struct driver_ctx *ctx, const char *name)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "-D", ctx->socket_dir, "--config_file=/dev/null", "--lc_messages=C",
	                      "-C",    name, nullptr};
	struct tool t = {.argv = argv, .limit_ms = TOOL_LIMIT_MS};
	struct err why = ERR_INIT;
	AUTO(buf_done) struct buf said = {};

	if (strchr(name, '.') != nullptr || pg_find_program(ctx, "postgres", program, &why) != ERR_OK)
		return false;
	return tool_run(&t, &said, &why) == ERR_IO && said.len > 0 && strstr(said.data, name) != nullptr;
}

static void add_unchanged(const char *text, const json_t *changes, struct buf *out)
{
	char name[PG_CONF_NAME_SIZE];

	while (*text != '\0') {
		size_t len = strcspn(text, "\n");

		pg_conf_parse(text, name, nullptr);
		if (json_object_get(changes, name) == nullptr)
			buf_printf(out, "%.*s\n", (int)len, text);
		text += len + (text[len] == '\n');
	}
}

/* Not by SQL, which a stopped server cannot run, and which would quote a list as one item. The server's lock is not available,
 * so the slow checks come before the file is read. */
static int write_entries(struct driver_ctx *ctx, json_t *changes, struct err *e)
{
	AUTO(buf_done) struct buf added = {}, old = {}, text = {};
	char path[DRIVER_PATH_SIZE];
	const char *name;
	json_t *value;

	buf_puts(&added, "");
	json_object_foreach(changes, name, value) {
		if (json_is_null(value) || is_unknown(ctx, name))
			continue;
		buf_printf(&added, "%s = ", name);
		pg_add_setting(&added, json_string_value(value));
		buf_puts(&added, "\n");
	}
	buf_puts(&old, "");
	pg_of(ctx)->applied[0] = '\0'; /* a reload is due */
	int rc = file_read_tail(pg_data_path(ctx, AUTO_CONF, path), AUTO_CONF_MAX, &old, e);
	if (rc != ERR_NOTFOUND)
		TRY(rc);
	add_unchanged(old.data, changes, &text);
	buf_puts(&text, added.data);
	return file_update(path, text.data, nullptr, e);
}

const struct persisted_steps pg_persisted_steps = {.file = AUTO_CONF, .read = read_entries, .write = write_entries};
