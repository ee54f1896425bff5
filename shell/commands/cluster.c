#include "core/base/clock.h"
#include "shell/client/api.h"
#include "shell/commands/backup.h"
#include "shell/commands/group_verify.h"
#include "shell/term/interrupt.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"
#include "shell/client/verdict.h"
#include "shell/term/text.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define INIT_TIMEOUT_MS    60000
#define RESTORE_TIMEOUT_MS 3600000
#define LEASE_WAIT_MS      10000
#define LOOK_EVERY_US      100000

/* The next command would be refused while the new cluster's controller does not hold its lease yet. */
static void wait_for_lease(struct shell *sh)
{
	struct api_call c = {.path = "/v1/status", .timeout_ms = API_READ_TIMEOUT_MS, .is_first_only = true};
	int64_t deadline_ms = clock_now_ms() + LEASE_WAIT_MS;
	bool has_quorum = false;
	json_t *status;

	while (clock_now_ms() < deadline_ms && !interrupt_is_set()) {
		struct err ignored = ERR_INIT;

		if (api_call(sh, &c, &status, &ignored) == ERR_OK) {
			has_quorum = api_bool(status, "quorum");
			json_decref(status);
		}
		if (has_quorum)
			break;
		usleep(LOOK_EVERY_US);
	}
	buf_clear(&sh->hint); /* of the looks that came too early */
	if (!has_quorum)
		shell_say("the cluster has no leader yet; check `mha-shell cluster status`");
}

int cluster_init(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *body = json_object(), *reply;
	/* The first node only: when it is down, making a second cluster of the next one would be the worst answer. */
	struct api_call c = {.path = "/v1/cluster/init", .body = body, .timeout_ms = INIT_TIMEOUT_MS, .is_first_only = true};
	const json_t *warnings;
	char name[32], uuid[32];
	int rc;

	(void)args;
	if (o->dialect != NULL && !str_is_one_of(o->dialect, "postgresql|sqlite")) {
		json_decref(body);
		return err_set(e, ERR_INVAL, "--dialect must be postgresql or sqlite");
	}
	if (o->dialect != NULL)
		json_object_set_new(body, "dialect", json_string(o->dialect));
	if (o->restore != NULL) {
		char path[PATH_MAX];
		const char *file = realpath(o->restore, path) != NULL ? path : o->restore;

		if (json_object_set_new(body, "restore", json_string(file)) != 0) {
			json_decref(body);
			return err_set(e, ERR_INVAL, "the path of the backup is not valid UTF-8: %s", file);
		}
		c.timeout_ms = RESTORE_TIMEOUT_MS;
		shell_say("restoring %s; progress is reported in the node's log", o->restore);
	}
	rc = api_call(sh, &c, &reply, e);
	if (rc != ERR_OK)
		return rc;
	wait_for_lease(sh);
	if (o->dialect != NULL && strcmp(o->dialect, "sqlite") != 0 && json_object_get(reply, "dialect") == NULL) {
		json_decref(reply);
		return err_set(e, ERR_REFUSED,
		               "the node's older release created the cluster with the sqlite dialect: run ALTER DATABASE "
		               "config SET mha.dialect = 'postgresql'");
	}
	warnings = json_object_get(reply, "warnings");
	for (size_t i = 0; i < json_array_size(warnings); i++)
		shell_say("warning: %s", json_string_value(json_array_get(warnings, i)));
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (sh->out.format == OUT_CSV)
		fprintf(sh->out.stream, "cluster,uuid\n%s,%s\n", api_text(reply, "cluster", name),
		        api_text(reply, "uuid", uuid));
	else
		fprintf(sh->out.stream, "created cluster %s, uuid %s\n", api_text(reply, "cluster", name),
		        api_text(reply, "uuid", uuid));
	json_decref(reply);
	return ERR_OK;
}

static void print_headline(const struct out *o, const json_t *status)
{
	const json_t *unknown = json_object_get(json_object_get(status, "unknown"), "groups");
	char name[32], leader[32];
	const char *who = api_text(status, "leader", leader);
	bool quorum = api_bool(status, "quorum");
	const char *on = o->has_colour ? out_sgr(quorum ? COLOUR_GOOD : COLOUR_BAD) : "";

	fprintf(o->stream, "cluster %s: %s%s%s, ", api_text(status, "cluster", name), on, quorum ? "quorum" : "NO QUORUM",
	        o->has_colour ? out_sgr(COLOUR_NONE) : "");
	if (who != NULL)
		fprintf(o->stream, "leader %s, generation %" PRId64 "\n", who, api_int(status, "generation", 0));
	else
		fprintf(o->stream, "no leader\n");
	if (api_text(status, "seen_by", name) != NULL)
		fprintf(o->stream, "Local view from %s; information on other nodes may be stale.\n",
		        api_text(status, "seen_by", name));
	for (size_t i = 0; json_is_string(json_array_get(unknown, i)); i++)
		fprintf(o->stream, "The state of group %s is unknown until there is a leader.\n",
		        json_string_value(json_array_get(unknown, i)));
}

static void print_nodes(const struct out *o, const json_t *status)
{
	const char *leader = json_string_value(json_object_get(status, "leader"));
	struct table t;
	const json_t *node;
	char text[32];
	const char *name;
	size_t i;

	table_init(&t);
	table_column(&t, "node", false, 0);
	table_column(&t, "role", false, 0);
	table_column(&t, "state", false, 0);
	table_column(&t, "address", false, 0);
	table_column(&t, "", false, 0);
	json_array_foreach(json_object_get(status, "nodes"), i, node)
	{
		name = api_text(node, "name", text);
		table_cell(&t, name);
		states_node_role(&t, node);
		states_node(&t, node);
		table_cell(&t, api_text(node, "address", text));
		table_cell(&t, leader != NULL && name != NULL && strcmp(leader, name) == 0 ? "leader" : "");
	}
	fputc('\n', o->stream);
	table_finish(&t, o, 0);
	json_array_foreach(json_object_get(status, "nodes"), i, node)
	{
		char prefix[64];

		name = api_text(node, "name", text);
		snprintf(prefix, sizeof prefix, "  %.40s: ", name != NULL ? name : "");
		if (api_text(node, "store", text) != NULL)
			out_wrapped(o, prefix, api_text(node, "store", text));
		if (api_text(json_object_get(node, "catalog"), "conflict", text) != NULL)
			out_wrapped(o, prefix, api_text(json_object_get(node, "catalog"), "conflict", text));
	}
}

/* What an instance complains about, below the table, which has no room for sentences. */
static void print_errors(const struct out *o, const json_t *group)
{
	const json_t *instance;
	const char *error, *node;
	char text[32], name[32], prefix[64], config[256];
	size_t i;

	json_array_foreach(json_object_get(group, "instances"), i, instance)
	{
		error = api_text(instance, "error", text);
		node = api_text(instance, "node", name);
		snprintf(prefix, sizeof prefix, "  %.40s: ", node != NULL ? node : "");
		if (error != NULL)
			out_wrapped(o, prefix, error);
		if (states_config(instance, config) != NULL)
			out_wrapped(o, prefix, config);
	}
}

static void print_disks(const struct out *o, const json_t *group)
{
	const json_t *instances = json_object_get(group, "instances");
	char free_size[16], total_size[16];
	struct buf line = {0};

	for (size_t i = 0; i < json_array_size(instances); i++) {
		const json_t *instance = json_array_get(instances, i), *disks = json_object_get(instance, "disks");

		for (size_t k = 0; k < json_array_size(disks); k++) {
			const json_t *disk = json_array_get(disks, k);

			buf_clear(&line);
			buf_printf(&line, "%s on %s: %s of %s free", api_string(disk, "path"), api_string(instance, "node"),
			           text_bytes((uint64_t)api_int(disk, "free_bytes", 0), free_size),
			           text_bytes((uint64_t)api_int(disk, "total_bytes", 0), total_size));
			out_wrapped(o, "  disk ", line.data);
		}
	}
	buf_done(&line);
}

static void print_group(const struct out *o, const json_t *group)
{
	char name[32], engine[32], state[32], primary[32], durability[32], reason[32];
	const char *who = api_text(group, "primary", primary), *why = api_text(group, "reason", reason);
	const char *is = api_text(group, "state", state), *sync = api_text(group, "durability", durability);
	const char *health = verdict_status(group);
	bool is_down = strcmp(health, "down") == 0 && is != NULL && strcmp(is, "steady") == 0;
	struct table t;

	if (is_down) /* "steady" means only that no operation is in progress */
		is = health;
	fprintf(o->stream, "\ngroup %s: %s, ", api_text(group, "name", name), api_text(group, "engine", engine));
	states_print(o, is != NULL ? is : "state unknown");
	if (who != NULL)
		fprintf(o->stream, ", %s %s", is_down ? "last primary" : "primary", who);
	else
		fprintf(o->stream, ", no primary");
	fprintf(o->stream, ", epoch %" PRId64 "%s%s%s\n", api_int(group, "epoch", 0), sync != NULL ? ", " : "",
	        sync != NULL ? sync : "", api_bool(group, "paused") ? ", paused" : "");
	verdict_print_line(o, "  ", group);
	if (why != NULL)
		out_wrapped(o, "  reason: ", why);
	if (api_text(group, "planned", reason) != NULL)
		out_wrapped(o, "  scheduled: ", api_text(group, "planned", reason));
	if (api_text(group, "blocked", reason) != NULL)
		out_wrapped(o, "  blocked: ", api_text(group, "blocked", reason));
	table_init(&t);
	states_instances(&t, group);
	if (table_rows(&t) > 0)
		table_print(&t, o, TABLE_PLAIN, 2);
	table_done(&t);
	print_errors(o, group);
	print_disks(o, group);
	group_verify_print_status(o, group);
	backup_print_status(o, json_object_get(group, "backup"));
}

/* Not a matter of health, because an operator may use other tools. After a rebuild, the health has its own reason. */
static void print_backup_mode(const struct out *o, const json_t *status)
{
	const char *mode = api_string(status, "backup_mode");

	if (strcmp(mode, "none") == 0)
		fputs("\nbackups: not set up; run `mha-shell backup init REPOSITORY`\n", o->stream);
	if (strcmp(mode, "stopped") == 0)
		fputs("\nbackups: stopped; run `mha-shell backup init REPOSITORY` to continue\n", o->stream);
}

static void print_status(const struct out *o, const json_t *status)
{
	const json_t *group;
	struct table t;
	size_t i;

	verdict_print(o, status);
	fputc('\n', o->stream);
	print_headline(o, status);
	print_nodes(o, status);
	table_init(&t);
	states_vips(&t, status, true);
	if (table_rows(&t) > 0) {
		fputc('\n', o->stream);
		table_print(&t, o, TABLE_PLAIN, 0);
	}
	table_done(&t);
	json_array_foreach(json_object_get(status, "groups"), i, group) print_group(o, group);
	print_backup_mode(o, status);
}

/* One line per instance, with what its group and cluster say. */
static void print_status_csv(const struct out *o, const json_t *status)
{
	static const char *const of_group[] = {"name", "state", "reason", "epoch", "primary", NULL};
	static const char *const of_instance[] = {"node", "role", "state", "position", "lag_bytes", "sync", NULL};
	static const char *const titles[] = {"group", "group_state", "reason", "epoch", "primary", NULL};

	states_instances_csv(o, status, titles, of_group, of_instance);
}

int cluster_status(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *status;
	int rc;

	(void)o;
	(void)args;
	rc = api_get(sh, "/v1/status", &status, e);
	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, status);
	else if (sh->out.format == OUT_CSV)
		print_status_csv(&sh->out, status);
	else
		print_status(&sh->out, status);
	rc = api_check_quorum(sh, status, e);
	json_decref(status);
	return rc;
}
