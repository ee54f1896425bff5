/* node maintenance: the leader judges whether the host may go down (ADR 0130), and this command waits for that. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/client/poll.h"
#include "shell/commands/commands.h"
#include "shell/term/interrupt.h"

#include <string.h>
#include <unistd.h>

#define WAIT_MS     120000
#define OBSTACLE_MS 30000 /* a shorter one is normal: replicas reconnect after a switchover */
#define ELECTION_MS 5000
#define EVERY_US    250000
#define TEXT_SIZE   768

/* The member "shutdown" of a node. */
struct judgement {
	char refusal[TEXT_SIZE], outage[TEXT_SIZE], pending[TEXT_SIZE];
	bool is_own; /* the leader runs 0.5.0, so the shell has judged */
};

struct waiting {
	const char *node;
	bool is_forced, is_refused;
	int64_t unopposed_ms; /* when the leader last had no refusal, or the wait began */
	char said[TEXT_SIZE];
};

static const json_t *find_node(const json_t *reply, const char *name)
{
	return object_find(json_object_get(reply, "nodes"), "name", name);
}

/* --- a leader of 0.5.0, during an upgrade --- */

/* Any problem elsewhere counts. The exceptions are what maintenance itself, a small cluster or an operator's stop causes. */
static const char *find_problem(const json_t *status, const char *node)
{
	const json_t *reason;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(status, "health"), "reasons"), i, reason) {
		if (strcmp(api_string(reason, "status"), "ok") == 0 || strcmp(api_string(reason, "node"), node) == 0)
			continue;
		if (!str_is_one_of(api_string(reason, "code"), "store_at_risk|no_failover|sync_degraded|stopped"))
			return api_string(reason, "text");
	}
	return "";
}

/* That leader moves only to the primary of the first group. */
static bool will_leader_move(const json_t *status)
{
	const json_t *group = json_array_get(json_object_get(status, "groups"), 0);

	return !poll_is_stopped(group) &&
	       strcmp(api_string(find_node(status, api_string(group, "primary")), "role"), "voter") == 0;
}

static const char *find_role(const json_t *status, const char *node)
{
	bool is_leader = strcmp(api_string(status, "leader"), node) == 0;
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(status, "groups"), i, item) {
		if (!poll_is_stopped(item) && strcmp(api_string(item, "primary"), node) == 0)
			return "it is a primary";
		if (strcmp(api_string(json_object_get(item, "operation"), "kind"), "switchover") == 0)
			return "a group is switching over";
	}
	json_array_foreach(json_object_get(status, "vips"), i, item)
		if (strcmp(api_string(item, "holder"), node) == 0 && strcmp(api_string(item, "owner"), "leader") != 0)
			return "it holds a VIP";
	return is_leader && will_leader_move(status) ? "it is the leader" : "";
}

static bool is_needed_for_quorum(const json_t *status, const char *name)
{
	const json_t *node;
	int voters = 0;
	size_t i;

	json_array_foreach(json_object_get(status, "nodes"), i, node)
		voters += strcmp(api_string(node, "role"), "standby") != 0;
	return voters < 3 && strcmp(api_string(find_node(status, name), "role"), "standby") != 0;
}

static void judge_here(const json_t *status, const char *node, struct judgement *ret)
{
	*ret = (struct judgement){.is_own = true};
	STR_COPY(ret->refusal, find_problem(status, node));
	STR_COPY(ret->pending, find_role(status, node));
	if (is_needed_for_quorum(status, node))
		STR_COPY(ret->outage, "the store and all groups stop, because the cluster has fewer than 3 voters");
	else if (strcmp(api_string(status, "leader"), node) == 0 && !will_leader_move(status))
		STR_COPY(ret->outage,
		         "the store is interrupted, because a leader of release 0.5.0 hands over only when mhad stops");
}

/* --- the command --- */

static void read_judgement(const json_t *shutdown, struct judgement *ret)
{
	*ret = (struct judgement){};
	STR_COPY(ret->refusal, api_string(shutdown, "refusal"));
	STR_COPY(ret->outage, api_string(shutdown, "outage"));
	STR_COPY(ret->pending, api_string(shutdown, "pending"));
}

/* The status judges only the nodes that are in maintenance, and the list of nodes all of them. */
static int preview(struct shell *sh, const char *name, struct judgement *ret, struct err *e)
{
	json_auto_t *nodes = nullptr, *status = nullptr;
	const json_t *node;

	TRY(api_get(sh, "/v1/nodes", &nodes, e));
	node = find_node(nodes, name);
	if (node == nullptr || json_object_get(node, "shutdown") != nullptr) { /* the leader rejects an unknown name */
		read_judgement(json_object_get(node, "shutdown"), ret);
		return ERR_OK;
	}
	TRY(api_get(sh, "/v1/status", &status, e));
	TRY(api_check_quorum(sh, status, e));
	judge_here(status, name, ret);
	return ERR_OK;
}

/* The API holds a change during an election, but not a read. */
static int await_preview(struct shell *sh, const char *name, struct judgement *ret, struct err *e)
{
	int64_t end_ms = clock_now_ms() + ELECTION_MS;
	int rc = preview(sh, name, ret, e);

	while (rc == ERR_NOQUORUM && clock_now_ms() < end_ms && !interrupt_is_set()) {
		usleep(EVERY_US);
		buf_clear(&sh->hint);
		rc = preview(sh, name, ret, e);
	}
	return rc;
}

static enum poll_state look(const json_t *status, void *arg, struct err *e)
{
	struct waiting *w = arg;
	const json_t *node = find_node(status, w->node), *shutdown = json_object_get(node, "shutdown");
	struct judgement j = {.pending = "the cluster has no leader"};
	const char *why;

	if (api_bool(status, "quorum") && !api_bool(node, "maintenance")) {
		(void)err_set(e, ERR_REFUSED, "node %s has left maintenance again", w->node);
		return POLL_FINISHED;
	}
	if (api_bool(status, "quorum") && shutdown != nullptr)
		read_judgement(shutdown, &j);
	else if (api_bool(status, "quorum"))
		judge_here(status, w->node, &j);

	if (j.pending[0] == '\0' && j.refusal[0] == '\0') {
		shell_say("node %s may go down now", w->node);
		return POLL_FINISHED;
	}
	if (w->is_forced && j.refusal[0] != '\0' && (j.pending[0] == '\0' || j.is_own)) {
		shell_say("warning: the cluster cannot serve without node %s: %s", w->node, j.refusal);
		return POLL_FINISHED;
	}

	/* The obstacle is named first, because it may be what keeps a role from moving. */
	why = j.refusal;
	if (j.refusal[0] == '\0' || w->is_forced || (j.is_own && j.pending[0] != '\0')) {
		why = j.pending;
		w->unopposed_ms = clock_now_ms();
	}
	if (clock_now_ms() - w->unopposed_ms > OBSTACLE_MS) {
		(void)err_set(e, ERR_REFUSED, "node %s is in maintenance, but cannot go down now: %s", w->node, why);
		w->is_refused = true;
		return POLL_FINISHED;
	}
	if (strcmp(why, w->said) != 0)
		shell_say("waiting: %s", why);
	STR_COPY(w->said, why);
	(void)err_set(e, ERR_TIMEOUT, "node %s is in maintenance, but cannot go down yet: %s", w->node, why);
	return POLL_WAITING;
}

static int wait_until_ready(struct shell *sh, const char *name, bool is_forced, struct err *e)
{
	struct waiting w = {.node = name, .is_forced = is_forced, .unopposed_ms = clock_now_ms()};
	struct poll p = {.path = "/v1/status", .limit_ms = WAIT_MS, .look = look, .arg = &w, .what = "the move of its roles"};
	int rc = poll_while_progressing(sh, p, nullptr, e);

	if (rc == ERR_TIMEOUT || w.is_refused)
		shell_hint(sh,
		           "leave the host running; repeat this command, or cancel with `mha-shell node maintenance off %s`",
		           name);
	return rc;
}

static int ask(struct shell *sh, const struct options *o, const char *name, const struct judgement *j, struct err *e)
{
	AUTO(buf_done) struct buf effect = {};

	/* With --yes the leader's answer decides, since it first waits for fresh evidence. */
	if (j->refusal[0] != '\0' && !o->force && (!o->yes || j->is_own)) {
		shell_hint(sh, "remove the cause (see `mha-shell cluster status`), or accept an outage with --force");
		return err_set(e, ERR_REFUSED, "node %s cannot go down now: %s", name, j->refusal);
	}
	if (j->outage[0] != '\0')
		shell_say("warning: while node %s is down, %s", name, j->outage);
	buf_printf(&effect,
	           "maintenance of node %s: its primaries, its VIPs and the leadership move, which briefly interrupts their "
	           "clients\n"
	           "  its replicas keep running, but are excluded from failover, and synchronous only if commits need them\n",
	           name);
	if (o->force)
		buf_puts(&effect, "  FORCED: data of its primaries that does not replicate is LOST\n");
	if (o->force && j->refusal[0] != '\0')
		buf_printf(&effect, "  FORCED: the cluster cannot serve without it: %s\n", j->refusal);
	return confirm(sh, o, effect.data, nullptr, e);
}

int node_maintenance(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	const char *name = args[1];
	struct judgement j;
	json_t *body;

	if (strcmp(args[0], "off") == 0)
		return api_post(sh, api_path("nodes", name, "maintenance"), json_pack("{s:b}", "on", false), nullptr, e);
	if (strcmp(args[0], "on") != 0)
		return err_set(e, ERR_INVAL, "invalid maintenance mode \"%s\": expected on or off", args[0]);

	TRY(await_preview(sh, name, &j, e));
	TRY(ask(sh, o, name, &j, e));

	/* Only an outage that was shown has been accepted. */
	body = json_pack("{s:b,s:b,s:b}", "on", true, "force", o->force, "accept_outage", j.outage[0] != '\0');
	TRY(api_post(sh, api_path("nodes", name, "maintenance"), body, nullptr, e));
	return wait_until_ready(sh, name, o->force, e);
}
