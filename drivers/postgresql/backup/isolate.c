#include "drivers/postgresql/backup/isolate.h"

#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <fnmatch.h>
#include <string.h>

#define CONF_BYTES (1 << 20)
#define DISABLED   "mha_disabled"

/* Any other library may be a scheduler or replicate. */
#define QUIET_LIBRARIES                                                                                                        \
	"*([ ,\"]|$libdir/|pg_stat_statements|auto_explain|auth_delay|passwordcheck|pg_prewarm|pgaudit|pg_hint_plan)"

/* Unlike a setting, this reaches every replica, and needs no restart to be undone. The server prints the column only for a row.
 */
const char pg_isolate_sql[] =
        "UPDATE pg_catalog.pg_subscription SET subenabled = false WHERE subenabled RETURNING 1 AS " DISABLED "\n";

static const struct rule {
	const char *name, *harmless; /* a pattern of its values */
	const char *setting, *value; /* for all other values */
} rules[] = {
        {"archive_mode", "@(off|false|no|0)", "archive_mode", "off"},
        {"archive_cleanup_command", "", "archive_cleanup_command", ""},
        {"recovery_end_command", "", "recovery_end_command", ""},
        {"restore_command", "", "restore_command", ""},
        {"shared_preload_libraries", QUIET_LIBRARIES, "max_worker_processes", "0"},
};

#define RULE_COUNT (sizeof rules / sizeof rules[0])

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
	struct buf value = {0};

	buf_puts(&value, "");
	pg_conf_parse(text, name, &value);
	match_rules(applies, &(struct pg_conf_line){.name = name, .value = value.data});
	buf_done(&value);
}

static int find_rules(const struct driver_ctx *copy, const char *recorded, bool applies[RULE_COUNT], struct err *e)
{
	static const char kind[] = " set ";
	char path[DRIVER_PATH_SIZE];
	struct buf document = {0};
	int rc = document_read(copy, "current", &document, e);

	for (const char *at = document.data; rc == ERR_OK && (at = strstr(at, kind)) != NULL; at++)
		match_text(at + strlen(kind), applies);
	buf_done(&document);
	for (unsigned i = 0; i < copy->inst->settings_count; i++)
		match_text(copy->inst->settings[i], applies);
	pg_conf_visit(recorded, match_rules, applies);
	pg_conf_visit(pg_data_path(copy, "postgresql.conf", path), match_rules, applies);
	pg_conf_visit(pg_data_path(copy, "postgresql.auto.conf", path), match_rules, applies);
	return rc;
}

static int append_setting(const struct driver_ctx *copy, const struct rule *rule, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf text = {0};
	int rc = file_read_tail(pg_data_path(copy, "postgresql.auto.conf", path), CONF_BYTES, &text, e);

	buf_printf(&text, "\n%s = '%s'\n", rule->setting, rule->value);
	if (rc == ERR_OK || rc == ERR_NOTFOUND)
		rc = file_write(path, text.data, text.len, e);
	buf_done(&text);
	return rc;
}

int pg_isolate(const struct driver_ctx *copy, const char *recorded, const char *output, struct backup_outcome *outcome,
               struct err *e)
{
	bool applies[RULE_COUNT] = {false};
	struct buf names = {0}, warning = {0};
	int rc = find_rules(copy, recorded, applies, e);

	for (size_t i = 0; rc == ERR_OK && i < RULE_COUNT; i++) {
		if (!applies[i])
			continue;
		buf_printf(&names, ", %s", rules[i].setting);
		rc = append_setting(copy, &rules[i], e);
	}
	if (strstr(output, DISABLED " = ") != NULL)
		buf_puts(&warning, "; subscriptions are disabled: if the source is gone, run ALTER SUBSCRIPTION ... ENABLE");
	if (names.len > 0)
		buf_printf(&warning,
		           "; postgresql.auto.conf turns off %s: if the source is gone, undo that with ALTER SYSTEM on each "
		           "node, and restart the group",
		           names.data + 2);
	if (warning.len > 0)
		str_copy(outcome->warning, sizeof outcome->warning, warning.data + 2);
	buf_done(&names);
	buf_done(&warning);
	return rc;
}
