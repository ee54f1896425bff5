#include "drivers/postgresql/backup/isolate.h"

#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/pgbase/server/subscriptions.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>

#define CONF_BYTES (1 << 20)
#define DISABLED   "mha_disabled"

/* Any other library may be a scheduler or replicate. */
#define QUIET_NAMES     "pg_stat_statements|auto_explain|auth_delay|passwordcheck|pg_prewarm|pgaudit|pg_hint_plan"
#define QUIET_LIBRARIES "*([ ,\"]|$libdir/|" QUIET_NAMES ")"

/* A clone also keeps the libraries that store or protect data. */
#define KEPT_LIBRARY                                                                                                           \
	"?(*/)@(" QUIET_NAMES "|timescaledb|citus*|orioledb|pg_tde|pgsodium|pg_search|vchord|vectors|"                         \
	"anon|credcheck|sepgsql|set_user)?(.so)"
#define LIBRARIES "shared_preload_libraries"

/* Unlike a setting, this reaches every replica, and needs no restart to be undone. The server prints the column only for a row.
 */
const char pg_isolate_sql[] = PG_DISABLE_SUBSCRIPTIONS_SQL " RETURNING 1 AS " DISABLED "\n";

void pg_isolate_warn(const struct backup_recovery *r, const char *output)
{
	if (!r->is_drill && strstr(output, DISABLED " = ") != nullptr)
		pg_subscriptions_warn(r);
}

static const struct rule {
	const char *name, *harmless; /* a pattern of its values */
	const char *setting, *value; /* for all other values */
} rules[] = {
        {"archive_mode", "@(off|false|no|0)", "archive_mode", "off"},
        {"archive_cleanup_command", "", "archive_cleanup_command", ""},
        {"recovery_end_command", "", "recovery_end_command", ""},
        {"restore_command", "", "restore_command", ""},
        {LIBRARIES, QUIET_LIBRARIES, "max_worker_processes", "0"},
};

#define RULE_COUNT (countof(rules))

/* Every line counts, because one that is overridden on this node may apply on another. */
static void match_rules(void *arg, const struct pg_conf_line *line)
{
	bool *applies = arg;

	for (size_t i = 0; i < RULE_COUNT; i++)
		if (strcmp(line->name, rules[i].name) == 0 &&
		    fnmatch(rules[i].harmless, line->value, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
			applies[i] = true;
}

static void match_text(const char *text, bool applies[RULE_COUNT])
{
	char name[PG_CONF_NAME_SIZE];
	AUTO(buf_done) struct buf value = {};

	buf_puts(&value, "");
	pg_conf_parse(text, name, &value);
	match_rules(applies, &(struct pg_conf_line){.name = name, .value = value.data});
}

static int find_rules(const struct driver_ctx *copy, const char *recorded, bool applies[RULE_COUNT], struct err *e)
{
	static const char kind[] = " set ";
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf document = {};

	TRY(document_read(copy, "current", &document, e));
	for (const char *at = document.data; (at = strstr(at, kind)) != NULL; at++)
		match_text(at + strlen(kind), applies);
	for (unsigned i = 0; i < copy->inst->settings_count; i++)
		match_text(copy->inst->settings[i], applies);
	if (recorded != NULL)
		pg_conf_visit(recorded, match_rules, applies);
	pg_conf_visit(pg_data_path(copy, "postgresql.conf", path), match_rules, applies);
	pg_conf_visit(pg_data_path(copy, "postgresql.auto.conf", path), match_rules, applies);
	return ERR_OK;
}

static int append_setting(const struct driver_ctx *copy, const char *name, const char *value, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {}, present = {};
	int rc = file_read_tail(pg_data_path(copy, "postgresql.auto.conf", path), CONF_BYTES, &text, e);

	if (rc != ERR_NOTFOUND)
		TRY(rc);
	pg_conf_add_auto(&present, copy);
	buf_printf(&text, "\n%s = ", name);
	pg_add_setting(&text, value);
	buf_puts(&text, "\n");
	if (rc == ERR_NOTFOUND || !pg_conf_is(&present, name, value))
		TRY(file_write(path, text.data, text.len, e));
	return persisted_mark_changed(copy, name, e); /* the group's configuration may lack it */
}

int pg_isolate(const struct driver_ctx *copy, const char *recorded, struct backup_outcome *outcome, struct err *e)
{
	bool applies[RULE_COUNT] = {false};
	AUTO(buf_done) struct buf names = {};

	TRY(find_rules(copy, recorded, applies, e));
	for (size_t i = 0; i < RULE_COUNT; i++) {
		if (!applies[i])
			continue;
		buf_printf(&names, ", %s", rules[i].setting);
		TRY(append_setting(copy, rules[i].setting, rules[i].value, e));
	}
	if (names.len > 0)
		backup_warn(outcome,
		            "postgresql.auto.conf turns off %s: if the source is gone, undo that with ALTER SYSTEM on the "
		            "primary, and restart the group",
		            names.data + 2);
	return ERR_OK;
}

/* A clone's servers start as standbys, which refuse a lower max_worker_processes than the original had. */
static int unload_libraries(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx), list = {}, kept = {};
	const char *name;

	if (pg_conf_get(&conf, LIBRARIES) != NULL)
		buf_puts(&list, pg_conf_get(&conf, LIBRARIES));
	buf_puts(&kept, "");
	for (char *rest = list.data; (name = strsep(&rest, " ,\"")) != NULL;) {
		if (fnmatch(KEPT_LIBRARY, name, FNM_EXTMATCH) == 0)
			buf_printf(&kept, "%s%s", kept.len > 0 ? "," : "", name);
		else if (name[0] != '\0')
			driver_note(ctx, ERR_REFUSED, "this is a clone: postgresql.auto.conf removes %s from " LIBRARIES, name);
	}
	if (strstr(kept.data, "timescaledb") != NULL)
		TRY(append_setting(ctx, "timescaledb.max_background_workers", "0", e));
	return append_setting(ctx, LIBRARIES, kept.data, e);
}

/* Only a primary can disable the subscriptions, and their workers would start before it has done so. */
int pg_isolate_clone(struct driver_ctx *ctx, struct err *e)
{
	bool applies[RULE_COUNT] = {false};
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf names = {};

	if (!pg_has_cluster(ctx))
		return ERR_OK;
	buf_puts(&names, PG_SUBSCRIPTION_WORKERS);
	TRY(append_setting(ctx, PG_SUBSCRIPTION_WORKERS, "0", e));
	TRY(file_write(driver_path(ctx, PG_CLONED_SUBSCRIPTIONS, path), "", 0, e));
	TRY(find_rules(ctx, NULL, applies, e));
	for (size_t i = 0; i < RULE_COUNT; i++) {
		if (!applies[i])
			continue;
		if (strcmp(rules[i].name, LIBRARIES) == 0) {
			TRY(unload_libraries(ctx, e));
		} else {
			buf_printf(&names, ", %s", rules[i].setting);
			TRY(append_setting(ctx, rules[i].setting, rules[i].value, e));
		}
	}
	driver_note(ctx, ERR_REFUSED, "this is a clone: postgresql.auto.conf turns off %s", names.data);
	return ERR_OK;
}
