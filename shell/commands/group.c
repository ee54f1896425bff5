#include "core/config/config.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/client/expect.h"
#include "shell/client/operation.h"
#include "shell/commands/group_policy.h"
#include "shell/commands/commands.h"
#include "shell/commands/commit_wait.h"
#include "shell/client/states.h"
#include "shell/client/verdict.h"
#include "shell/term/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* "9: failover to n2, promoting, 3 s", as far as it is told; NULL when nothing is in progress. b is cleared first. */
static const char *operation_text(const json_t *group, struct buf *b)
{
	const json_t *op = json_object_get(group, "operation");
	int64_t seconds = api_int(op, "seconds", -1);
	const char *word;
	char text[32];

	buf_clear(b);
	word = api_text(op, "kind", text);
	if (word == NULL)
		return NULL;
	buf_printf(b, "%" PRId64 ": %s", api_int(op, "id", 0), word);
	word = api_text(op, "to", text);
	if (word != NULL)
		buf_printf(b, " to %s", word);
	word = api_text(op, "phase", text);
	if (word != NULL)
		buf_printf(b, ", %s", word);
	if (seconds >= 0)
		buf_printf(b, ", %" PRId64 " s", seconds);
	return b->data;
}

static void fill_list(struct table *t, const json_t *groups)
{
	static const char *const titles[] = {"group", "engine",     "state",  "primary",
	                                     "epoch", "durability", "paused", "operation"};
	const json_t *group;
	struct buf operation = {0};
	char text[32];
	size_t i, k;

	for (k = 0; k < sizeof titles / sizeof titles[0]; k++)
		table_column(t, titles[k], strcmp(titles[k], "epoch") == 0, 0);
	table_column(t, "health", false, 0);
	json_array_foreach(groups, i, group)
	{
		table_cell(t, api_text(group, "name", text));
		table_cell(t, api_text(group, "engine", text));
		states_cell(t, api_text(group, "state", text));
		table_cell(t, api_text(group, "primary", text));
		table_cell(t, api_text(group, "epoch", text));
		table_cell(t, api_text(group, "durability", text));
		table_cell_coloured(t, api_text(group, "paused", text), api_bool(group, "paused") ? COLOUR_WARN : COLOUR_NONE);
		table_cell(t, operation_text(group, &operation));
		states_cell(t, verdict_status(group));
	}
	buf_done(&operation);
}

static void print_pending(const struct out *o, const char *prefix, const json_t *group)
{
	const json_t *instance;
	char config[256], line[320];
	size_t i;

	json_array_foreach(json_object_get(group, "instances"), i, instance)
	{
		if (states_config(instance, config) == NULL)
			continue;
		snprintf(line, sizeof line, "%.40s: %s", json_string_value(json_object_get(instance, "node")), config);
		out_wrapped(o, prefix, line);
	}
}

static void print_list(const struct out *o, const json_t *reply)
{
	const json_t *groups = json_object_get(reply, "groups"), *group;
	const char *reason;
	char text[32], prefix[64];
	struct table t;
	size_t i;

	table_init(&t);
	fill_list(&t, groups);
	table_finish(&t, o, 0);
	json_array_foreach(groups, i, group)
	{
		snprintf(prefix, sizeof prefix, "%.40s: ", json_string_value(json_object_get(group, "name")));
		reason = api_text(group, "reason", text);
		if (reason != NULL)
			out_wrapped(o, prefix, reason);
		print_pending(o, prefix, group);
	}
}

int group_list(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name",    "engine",     "state",      "reason", "epoch",
	                                   "primary", "durability", "on_failure", "paused", NULL};

	(void)o;
	(void)args;
	return states_show_with(sh, "/v1/groups", "groups", keys, print_list, e);
}

/* Say that there is no such member `name` of an array of objects with `key`, and what was probably meant. */
static int refuse_name(const char *what, const char *name, const json_t *array, const char *key, struct err *e)
{
	const char *names[CONFIG_INSTANCES_MAX + 1], *near;
	const json_t *object;
	struct buf b = {0};
	size_t i, n = 0;
	int rc;

	json_array_foreach(array, i, object)
	{
		if (n == CONFIG_INSTANCES_MAX || json_string_value(json_object_get(object, key)) == NULL)
			continue;
		names[n] = json_string_value(json_object_get(object, key));
		buf_printf(&b, "%s%s", n > 0 ? ", " : "", names[n]);
		n++;
	}
	names[n] = NULL;
	near = text_nearest(name, names);
	if (near != NULL)
		rc = err_set(e, ERR_NOTFOUND, "unknown %s \"%s\"; did you mean %s?", what, name, near);
	else
		rc = err_set(e, ERR_NOTFOUND, "unknown %s \"%s\"; available: %s", what, name, n > 0 ? b.data : "none");
	buf_done(&b);
	return rc;
}

/* The group as the controller knows it; asking for it also finds the node that has a quorum before anything is ordered. *ret is
 * returned. */
static int get_group(struct shell *sh, const char *name, const char *to, json_t **ret, struct err *e)
{
	const json_t *groups, *group;
	json_t *reply;
	int rc;

	rc = api_get(sh, "/v1/groups", &reply, e);
	if (rc != ERR_OK)
		return rc;
	groups = json_object_get(reply, "groups");
	group = object_find(groups, "name", name);
	if (group == NULL)
		rc = refuse_name("group", name, groups, "name", e);
	else if (to != NULL && object_find(json_object_get(group, "instances"), "node", to) == NULL)
		rc = refuse_name("instance", to, json_object_get(group, "instances"), "node", e);
	else
		*ret = json_deep_copy(group);
	json_decref(reply);
	return rc;
}

static void describe_switchover(struct buf *b, const json_t *group, const struct options *o)
{
	char primary[32], name[32];
	const char *from = api_text(group, "primary", primary), *drain = api_string(group, "drain_limit"), *to = o->to;
	const char *unreplicated = api_string(group, "unreplicated"), *disposable = api_string(group, "disposable");

	buf_printf(b, "switchover of group %s: from %s to %s\n", api_text(group, "name", name),
	           from != NULL ? from : "the current primary", to != NULL ? to : "the best replica");
	buf_puts(b, "  clients are disconnected and writes pause briefly; open transactions are rolled back");
	if (drain[0] != '\0' && strcmp(drain, "none") != 0)
		buf_printf(b, " after %s", drain);
	if (o->force)
		buf_puts(b, "\n  FORCED: data that does not replicate is LOST, and the replica's settings may differ");
	else if (str_is_one_of(disposable, "tables|slots|all"))
		buf_printf(b, "\n  data that does not replicate is LOST if the policy allows it (disposable=%s)", disposable);
	else
		buf_puts(b, "\n  no acknowledged write is lost: the switchover is refused if there is data that does not replicate");
	if (unreplicated[0] != '\0')
		buf_printf(b, "\n  only the primary has %s", unreplicated);
	buf_puts(b, "\n  if a step fails before the promotion, the old primary resumes service\n");
}

/* Also with --yes, so that a script's log has them. */
static void warn_of_transactions(const json_t *group)
{
	const json_t *t;
	size_t i;

	json_array_foreach(json_object_get(group, "long_transactions"), i, t)
	{
		shell_say("warning: %s has had a transaction open for %" PRId64 " s and may be rolled back (drain_limit is %s)",
		          api_string(t, "session"), api_int(t, "seconds", 0), api_string(group, "drain_limit"));
	}
}

/* The replica that will be promoted as things look: the one asked for, or the one that lacks least. The recorded primary is no
 * candidate, although it reports the role of a replica while it restarts. NULL: none is known. */
static const json_t *find_successor(const json_t *group, const char *to)
{
	const json_t *instance, *best = NULL;
	const char *node, *role;
	char text[32];
	size_t i;

	json_array_foreach(json_object_get(group, "instances"), i, instance)
	{
		node = json_string_value(json_object_get(instance, "node"));
		role = api_text(instance, "role", text);
		if (node == NULL || role == NULL || strcmp(role, "replica") != 0 || (to != NULL && strcmp(to, node) != 0) ||
		    json_equal(json_object_get(instance, "node"), json_object_get(group, "primary")))
			continue;
		if (best == NULL || api_int(instance, "lag_bytes", INT64_MAX) < api_int(best, "lag_bytes", INT64_MAX))
			best = instance;
	}
	return best;
}

static void describe_loss(struct buf *b, const json_t *group, const char *to)
{
	const json_t *successor = find_successor(group, to);
	int64_t lag = api_int(successor, "lag_bytes", -1);
	char primary[32], node[32], engine[32], amount[TEXT_LAG_SIZE];
	const char *from = api_text(group, "primary", primary);

	if (from == NULL)
		from = "the primary";
	if (to != NULL && strcmp(to, from) == 0)
		buf_printf(b, "  %s is already the primary of this group\n", to);
	else if (successor == NULL)
		buf_printf(b, "  data at risk: unknown, %s\n",
		           to != NULL ? "the target is not a running replica" : "no replica is running");
	else if (lag < 0)
		buf_printf(b, "  data at risk: unknown, the position of %s or %s has not been reported or was rolled back\n",
		           from, api_text(successor, "node", node));
	else
		buf_printf(b, "  data at risk: %s by which %s lags the last reported position of %s, plus any later writes\n",
		           text_lag(api_text(group, "engine", engine), (uint64_t)lag, amount),
		           api_text(successor, "node", node), from);
}

/* The leader's own comparison of the disks. */
static void describe_forced_loss(struct buf *b, const json_t *group, const json_t *preview, const json_t *candidate)
{
	const char *node = api_string(candidate, "node");
	int64_t loss = api_int(candidate, "loss", -1);
	char amount[TEXT_LAG_SIZE];
	const json_t *name;
	size_t i;

	if (loss < 0)
		buf_printf(b, "  data at risk: unknown, the position of %s cannot be compared with all others\n", node);
	else
		buf_printf(b, "  data at risk: %s by which %s lags the furthest known position, plus any later writes\n",
		           text_lag(api_string(group, "engine"), (uint64_t)loss, amount), node);
	json_array_foreach(json_object_get(candidate, "ahead"), i, name)
	{
		if (json_is_string(name))
			buf_printf(b, "  %s has data that %s lacks\n", json_string_value(name), node);
	}
	json_array_foreach(json_object_get(preview, "not_compared"), i, name)
	{
		if (json_is_string(name) && strcmp(json_string_value(name), node) != 0)
			buf_printf(b, "  %s may have more: it is unreachable, or its log has not been read to the end\n",
			           json_string_value(name));
	}
}

static void describe_unfitness(struct buf *b, const json_t *group, const char *node)
{
	const json_t *instance = object_find(json_object_get(group, "instances"), "node", node), *reason;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(instance, "fitness"), "reasons"), i, reason)
	{
		buf_printf(b, "  %s is unfit to take over: %s\n", node, api_string(reason, "text"));
	}
}

static void describe_failover(struct buf *b, const json_t *group, const struct options *o)
{
	char primary[32], name[32], durability[32];
	const char *from = api_text(group, "primary", primary), *sync = api_text(group, "durability", durability);
	const json_t *preview = o->force ? json_object_get(group, "forced_failover") : NULL;
	const char *to = o->to != NULL ? o->to : api_string(preview, "choice");
	const json_t *candidate = object_find(json_object_get(preview, "candidates"), "node", to);

	buf_printf(b, "failover of group %s: %s is fenced, then %s is promoted\n", api_text(group, "name", name),
	           from != NULL ? from : "the old primary", to[0] != '\0' ? to : "the best replica");
	buf_puts(b, "  clients are disconnected; open transactions are rolled back\n");
	if (o->force)
		buf_puts(b, "  FORCED: the promoted replica may lack acknowledged transactions, which are then permanently "
		            "LOST\n");
	else if (sync != NULL && strcmp(sync, "sync") == 0)
		buf_puts(b, "  only a replica that has every acknowledged transaction can be promoted\n");
	else
		buf_puts(b, "  the group is asynchronous: transactions that the new primary has not received are LOST\n");
	if (candidate != NULL)
		describe_forced_loss(b, group, preview, candidate);
	else if (o->force || sync == NULL || strcmp(sync, "sync") != 0)
		describe_loss(b, group, o->to);
	describe_unfitness(b, group, to);
}

static void print_done(struct shell *sh, const char *group, const json_t *reply)
{
	static const char *const keys[] = {"operation", "primary", "seconds", NULL};
	char primary[32], seconds[32], operation[32];
	json_t *one;

	if (sh->out.format == OUT_JSON) {
		out_json(&sh->out, reply);
	} else if (sh->out.format == OUT_CSV) {
		one = json_pack("[O]", reply);
		states_csv(&sh->out, one, keys, true);
		json_decref(one);
	} else {
		const char *now = api_text(reply, "primary", primary);

		fprintf(sh->out.stream, now != NULL ? "group %s: primary is now %s" : "group %s: done", group, now);
		if (api_text(reply, "seconds", seconds) != NULL)
			fprintf(sh->out.stream, ", after %s s", seconds);
		if (api_text(reply, "operation", operation) != NULL)
			fprintf(sh->out.stream, " (operation %s)", operation);
		fputc('\n', sh->out.stream);
	}
}

/* After a change of the leader, the operation that was followed may be a failover to another node. from: NULL if it may stay
 * the primary. */
static int check_primary(struct shell *sh, const json_t *reply, const char *from, const char *to, struct err *e)
{
	const char *now = api_string(reply, "primary"), *text = api_string(reply, "text");

	if (now[0] == '\0' || (to != NULL ? strcmp(now, to) == 0 : from == NULL || strcmp(now, from) != 0))
		return ERR_OK;
	shell_hint(sh, "`mha-shell cluster events` shows the cause");
	return err_set(e, ERR_REFUSED, "operation %" PRId64 " ended with %s as the primary instead of %s%s%s",
	               api_int(reply, "operation", 0), now, to != NULL ? to : "another node", text[0] != '\0' ? ": " : "",
	               text);
}

static int change_primary(struct shell *sh, const struct options *o, const char *name, bool is_failover, struct err *e)
{
	const char *verb = is_failover ? "failover" : "switchover";
	bool may_lose_commits = is_failover && o->force;
	json_t *group, *body, *reply;
	struct buf effect = {0};
	char from[64];
	int rc;

	rc = get_group(sh, name, o->to, &group, e);
	if (rc != ERR_OK)
		return rc;
	if (is_failover)
		describe_failover(&effect, group, o);
	else
		describe_switchover(&effect, group, o);
	if (!is_failover)
		warn_of_transactions(group);
	commit_wait_warn(group, nullptr, "until the old primary or another node is a replica again");
	str_copy(from, sizeof from, api_string(group, "primary"));
	rc = confirm(sh, o, effect.data, may_lose_commits ? name : NULL, e);
	expect_replace_group(sh, group);
	json_decref(group);
	buf_done(&effect);
	if (rc != ERR_OK)
		return rc;
	body = json_object();
	if (o->to != NULL)
		json_object_set_new(body, "to", json_string(o->to));
	if (is_failover || o->force)
		json_object_set_new(body, "force", json_boolean(o->force));
	if (sh->out.is_terminal)
		shell_say("group %s: %s in progress; Ctrl-C stops waiting but does not cancel it", name, verb);
	rc = operation_run(sh, name, verb, body, &reply, e);
	if (rc != ERR_OK)
		return rc;
	rc = check_primary(sh, reply, may_lose_commits ? NULL : from, o->to, e);
	if (rc == ERR_OK)
		print_done(sh, name, reply);
	json_decref(reply);
	return rc;
}

int group_switchover(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	if (o->at != NULL)
		return group_plan(sh, o, args[0], e);
	return change_primary(sh, o, args[0], false, e);
}

int group_failover(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	return change_primary(sh, o, args[0], true, e);
}

/* Nothing is interrupted by these two, so they do not ask. */
static int set_paused(struct shell *sh, const char *name, bool paused, struct err *e)
{
	json_auto_t *group = NULL;
	char said[200];
	int rc = get_group(sh, name, NULL, &group, e);

	if (rc != ERR_OK)
		return rc;
	if (paused)
		snprintf(said, sizeof said, "paused group %s: automatic failover is disabled until `mha-shell group resume %s`",
		         name, name);
	else
		snprintf(said, sizeof said, "resumed group %s: automatic failover is enabled", name);
	return api_post(sh, api_path("groups", name, paused ? "pause" : "resume"), json_object(), said, e);
}

int group_pause(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return set_paused(sh, args[0], true, e);
}

int group_resume(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return set_paused(sh, args[0], false, e);
}
