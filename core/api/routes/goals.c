/* Stopping, starting and removing groups. A request asks the controller for a goal at each tick, ships the last logs, and is
 * answered at the end. Every request can be repeated, which is what the client does after a change of leader. */
#include "core/api/routes/handlers.h"

#include "core/api/routes/catalog_change.h"
#include "core/backup/repo.h"
#include "core/backup/repo_flush.h"
#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/control/vip.h"
#include "core/jobs/catalog_records.h"
#include "core/jobs/kept_data.h"
#include "core/jobs/proposals.h"
#include "core/leader/decisions.h"
#include "core/leader/group_rows.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/node/pending.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ANSWER_MS 170000 /* a node that has forwarded the request waits 175 s */
#define COMMIT_MS 5000
#define RETRY_MS  1000
#define SEEN_ROW  "seen_stop"

/* The last backup of a group or of the store. */
struct flush {
	int64_t asked_ms; /* 0: not yet */
	bool has_ended;
};

/* One group of a request. */
struct pursuit {
	char group[NAME_SIZE];
	enum goal_kind goal;
	bool is_dropped;       /* it has failed, serves or is gone; a stop is pursued until the request ends */
	uint64_t stopped_step; /* the group's step when the flush began */
	struct flush flush;
};

struct request {
	struct http_request *http; /* NULL: nobody is waiting */
	enum goal_kind goal;
	char text[200]; /* the answer after a success */
	json_t *warnings;
	struct err failure, awaited;
	struct flush store;
	int64_t delete_ms; /* no attempt to delete the records before */
	size_t count;
	struct pursuit groups[MAX_GROUPS];
};

static bool advance(struct pending *pending);
static void finish(const struct pending *pending, enum pending_outcome outcome);

static const struct pending_kind requests = {.scope = PENDING_IN_LEADERSHIP, .is_ready = advance, .on_end = finish};

static size_t index_of(const struct group_record *g)
{
	size_t index = 0;

	while (ctl_group(leader_view(), index) != g)
		index++;
	return index;
}

static void fail(struct request *q, struct pursuit *p, const struct err *e)
{
	assert(e->code != ERR_OK);
	p->is_dropped = true;
	if (q->failure.code == ERR_OK)
		q->failure = *e;
}

static void warn(struct request *q, const char *group, const char *text)
{
	AUTO(buf_done) struct buf line = {};

	if (group[0] != '\0')
		buf_printf(&line, "group %s: ", group);
	buf_puts(&line, text);
	json_array_append_new(q->warnings, api_text(line.data));
	txn_note("warning", group, text, COMMIT_MS);
}

/* Names this stop of the group, and the repository's settings. Valid until the next call. */
static const char *stop_id(const struct group_record *g)
{
	static char id[120];

	snprintf(id, sizeof id, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %.20s", g->history, g->epoch, g->step,
	         repo_context()->settings.token);
	return id;
}

/* A repeated stop cannot ask a host that is off by then, so the store keeps what was seen: that the node's server stopped
 * cleanly or, if node is NULL, that the last logs were backed up. */
static bool was_seen(const struct group_record *g, const char *node)
{
	return g != NULL && strcmp(policy_row(policy_name(g->name, node, SEEN_ROW)), stop_id(g)) == 0;
}

static void note_seen(const struct group_record *g, const char *node)
{
	struct buf sql = {0};

	if (g == NULL || was_seen(g, node))
		return;
	policy_rows_update(policy_name(g->name, node, SEEN_ROW), stop_id(g));
	txn_begin(&sql);
	policy_put(&sql, policy_name(g->name, node, SEEN_ROW), "%s", stop_id(g));
	txn_commit(&sql, COMMIT_MS, NULL, NULL);
}

static void warn_of_servers(struct request *q, const struct group_record *g)
{
	for (int node = 0; node < MAX_NODES; node++) {
		const struct instance_report *r;
		char text[160] = "";

		if ((g->instances & node_bit(node)) == 0 || was_seen(g, node_name(node)))
			continue;
		r = ctl_instance(leader_view(), index_of(g), node);
		if (r == NULL || !ctl_is_online(leader_view(), node, clock_now_ms()))
			snprintf(text, sizeof text, "%s is unreachable, so its server may still be running", node_name(node));
		else if (r->process != DBD_PROC_ABSENT && !r->is_clean)
			snprintf(text, sizeof text, "the server on %s was not shut down cleanly", node_name(node));
		if (text[0] != '\0')
			warn(q, g->name, text);
		else
			note_seen(g, node_name(node));
	}
}

static void warn_of_memory_tables(struct request *q, const struct group_record *g)
{
	const struct instance_report *r = ctl_instance(leader_view(), index_of(g), g->primary);
	char names[LOCAL_TEXT_SIZE], text[LOCAL_TEXT_SIZE + 32];

	if (r == nullptr || local_data_describe(&r->local, LOCAL_MEMORY & ~g->disposable, names)[0] == '\0')
		return;
	snprintf(text, sizeof text, "the stop has emptied %s", names);
	warn(q, g->name, text);
}

static void warn_of_vips(struct request *q, const struct group_record *g)
{
	struct vip_status status;

	for (int i = 0; i < g->vip_count && g->state == STATE_STEADY; i++) {
		vip_status(leader_view(), g->vips[i], g->primary, &status);
		if (status.state == VIP_STATE_UNHELD)
			warn(q, g->name, status.text);
	}
}

/* group: "" for the store. Returns whether it has ended. */
static bool run_flush(struct request *q, const char *group, struct flush *f)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);
	struct err e = ERR_INIT;
	enum flush_outcome outcome;

	if (f->has_ended)
		return true;
	if (f->asked_ms == 0)
		f->asked_ms = clock_now_ms();
	outcome = repo_flush(group, f->asked_ms, &e);
	if (outcome == FLUSH_PENDING) {
		(void)err_set(&q->awaited, ERR_TIMEOUT, "writing to the backup repository");
		return false;
	}
	if (outcome == FLUSH_DONE)
		note_seen(g, NULL);
	if (outcome == FLUSH_FAILED && !was_seen(g, NULL)) {
		(void)err_wrap(&e, group[0] != '\0' ? "the last logs were not backed up" : "the store was not backed up");
		warn(q, group, e.text);
	}
	f->has_ended = true;
	return true;
}

/* Returns whether nothing is left to wait for. */
static bool pursue(struct request *q, struct pursuit *p)
{
	const struct group_record *g = ctl_find_group(leader_view(), p->group);
	struct err e = ERR_INIT;
	enum goal_outcome outcome;

	if (g == NULL && p->goal == GOAL_REMOVE)
		p->is_dropped = true;
	if (p->is_dropped)
		return true;
	outcome = ctl_pursue(leader_view(), p->group, &(struct goal){.kind = p->goal}, &e);
	if (outcome == GOAL_FAILED) {
		(void)err_wrap(&e, "group %s", p->group);
		fail(q, p, &e);
		return true;
	}
	if (outcome == GOAL_PENDING) {
		(void)err_set(&q->awaited, ERR_TIMEOUT, "group %s: %s", p->group, e.text);
		return false;
	}
	assert(g != NULL);
	if (p->goal == GOAL_SERVE) {
		warn_of_vips(q, g);
		p->is_dropped = true;
		return true;
	}
	if (p->flush.asked_ms == 0 || p->stopped_step != g->step) { /* a boot may have started it in between */
		p->stopped_step = g->step;
		p->flush = (struct flush){0};
		warn_of_servers(q, g);
		warn_of_memory_tables(q, g);
	}
	return run_flush(q, p->group, &p->flush);
}

/* Ends the controller. The next one shows whether the group is gone. The data, the configuration, the policies and the history
 * remain, for a later `group create`. */
static void delete_records(struct request *q, const struct group_record *g)
{
	struct buf sql = {0};

	(void)err_set(&q->awaited, ERR_TIMEOUT, "deleting the records of group %s", g->name);
	if (proposals_is_busy() || clock_now_ms() < q->delete_ms || g->state != STATE_REMOVING)
		return;
	q->delete_ms = clock_now_ms() + RETRY_MS;
	snprintf(q->text, sizeof q->text, "removed group %s; its data is kept, and its last primary was %s", g->name,
	         g->primary != NODE_NONE ? node_name(g->primary) : "unknown");
	txn_begin(&sql);
	kept_data_put(&sql, index_of(g));
	policy_drop(&sql, policy_name(g->name, NULL, VERIFY_ROW));
	policy_drop(&sql, policy_name(g->name, NULL, REPO_ROW));
	group_rows_delete(&sql, g);
	catalog_records_count_change(&sql);
	txn_event(&sql, "info", g->name, q->text);
	decisions_flush();
	txn_commit(&sql, COMMIT_MS, NULL, NULL);
	leader_refresh("a group is being removed");
}

/* Returns whether the request has ended. */
static bool advance(struct pending *pending)
{
	struct request *q = pending->arg;
	bool is_reached = true;

	if (!node_is_controller())
		return false;
	for (size_t i = 0; i < q->count; i++)
		if (!pursue(q, &q->groups[i]))
			is_reached = false;
	if (!is_reached)
		return false;
	if (q->goal == GOAL_STOP_UNTIL_BOOT)
		return run_flush(q, "", &q->store);
	if (q->goal != GOAL_REMOVE || q->groups[0].is_dropped)
		return true;
	delete_records(q, ctl_find_group(leader_view(), q->groups[0].group));
	return false;
}

static void finish(const struct pending *pending, enum pending_outcome outcome)
{
	struct request *q = pending->arg;

	if (outcome == PENDING_TIMEOUT) {
		api_errorf(q->http, ERR_TIMEOUT, "repeat the command to keep waiting", "still in progress: %s",
		           q->awaited.text);
		q->http = NULL;
		if (q->goal != GOAL_SERVE) { /* a start needs no request once it has begun */
			pending_begin(&requests, q, PENDING_FOREVER);
			return;
		}
	}
	if (outcome == PENDING_DEPOSED && q->failure.code == ERR_OK)
		(void)err_set(&q->failure, ERR_AMBIGUOUS, "the leader changed before the request had finished: repeat it");
	if (q->http != NULL && q->failure.code != ERR_OK)
		api_error(q->http, q->failure.code, q->failure.text, "see `mha-shell cluster status`");
	else if (q->http != NULL)
		api_json(q->http, 200, json_pack("{s:s,s:O}", "text", q->text, "warnings", q->warnings));
	json_decref(q->warnings);
	free(q);
}

static struct pursuit *find_pursuit(struct request *q, const char *group)
{
	for (size_t i = 0; i < q->count; i++)
		if (!q->groups[i].is_dropped && strcmp(q->groups[i].group, group) == 0)
			return &q->groups[i];
	return NULL;
}

/* All requests that pursue a group agree on its goal. `cluster stop` is content with any stop. */
static void supersede(const char *group, enum goal_kind goal)
{
	static const char *const verbs[] = {[GOAL_SERVE] = "start",
	                                    [GOAL_STOP] = "stop",
	                                    [GOAL_STOP_UNTIL_BOOT] = "stop",
	                                    [GOAL_REMOVE] = "remove"};
	struct err e = ERR_INIT;
	struct pending *pending;

	assert(goal != GOAL_RESTORE);
	(void)err_set(&e, ERR_REFUSED, "superseded by a later request to %s group %s", verbs[goal], group);
	PENDING_FOREACH(pending, &requests) {
		struct request *q = pending->arg;
		struct pursuit *p = find_pursuit(q, group);

		if (p == NULL || p->goal == goal)
			continue;
		if (q->goal == GOAL_STOP_UNTIL_BOOT && goal != GOAL_SERVE)
			p->goal = goal;
		else
			fail(q, p, &e);
	}
}

static enum goal_kind wanted_goal(const struct group_record *g)
{
	struct pending *pending;

	PENDING_FOREACH(pending, &requests) {
		const struct pursuit *p = find_pursuit(pending->arg, g->name);

		if (p != NULL)
			return p->goal;
	}
	return g->goal.kind;
}

static struct request *add_request(struct http_request *r, enum goal_kind goal)
{
	struct request *q = mem_alloc(sizeof *q);

	*q = (struct request){.http = r, .goal = goal, .warnings = json_array()};
	pending_begin(&requests, q, r != NULL ? http_since_ms(r) + ANSWER_MS : PENDING_FOREVER);
	node_wake();
	return q;
}

/* A start would give clients a host that may go down at any moment. If that host is down already, the group fails over. */
static int check_start(const struct group_record *g, struct err *e)
{
	const struct ctl *view = leader_view();

	if (g->goal.kind != GOAL_STOP && g->goal.kind != GOAL_STOP_UNTIL_BOOT)
		return ERR_OK;
	if (g->primary == NODE_NONE || !ctl_is_maintenance(view, g->primary) || !ctl_is_heard(view, g->primary, clock_now_ms()))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "the primary of group %s is on %s, which is in maintenance and may go down at any moment: run "
	               "`mha-shell node maintenance off %s` first",
	               g->name, node_name(g->primary), node_name(g->primary));
}

/* A removal cannot be superseded: the controller may already be storing it. */
static int check_goal(const struct group_record *g, enum goal_kind goal, struct err *e)
{
	if (goal != GOAL_REMOVE && wanted_goal(g) == GOAL_REMOVE)
		return err_set(e, ERR_REFUSED, "group %s is being removed", g->name);
	if (goal == GOAL_SERVE)
		TRY(check_start(g, e));
	return ctl_check_goal(leader_view(), g->name, goal, e);
}

static void add_group(struct request *q, const struct group_record *g, enum goal_kind goal)
{
	struct pursuit p = {.goal = goal};
	struct err e = ERR_INIT;

	STR_COPY(p.group, g->name);
	if (check_goal(g, goal, &e) != ERR_OK)
		fail(q, &p, &e);
	else
		supersede(g->name, goal);
	assert(q->count < MAX_GROUPS);
	q->groups[q->count++] = p;
}

static void ask_group(struct http_request *r, const struct group_record *g, enum goal_kind goal, const char *done)
{
	struct request *q = add_request(r, goal);

	snprintf(q->text, sizeof q->text, "%s group %s", done, g->name);
	add_group(q, g, goal);
}

static void ask_cluster(struct http_request *r, enum goal_kind goal, const char *done)
{
	struct request *q = add_request(r, goal);
	const struct group_record *g;

	STR_COPY(q->text, done);
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		enum goal_kind wanted = wanted_goal(g);

		if (wanted == GOAL_STOP)
			json_array_append_new(q->warnings,
			                      json_sprintf("group %s stays stopped until `mha-shell group start %s`", g->name,
			                                   g->name));
		if (wanted == GOAL_STOP || wanted == GOAL_REMOVE) {
			if (goal != GOAL_SERVE)
				add_group(q, g, wanted);
		} else {
			add_group(q, g, goal);
		}
	}
}

void api_group_stop(struct http_request *r, const struct group_record *g, const json_t *)
{
	ask_group(r, g, GOAL_STOP, "stopped");
}

void api_group_start(struct http_request *r, const struct group_record *g, const json_t *)
{
	ask_group(r, g, GOAL_SERVE, "started");
}

void api_group_remove(struct http_request *r, const struct group_record *g, const json_t *)
{
	if (catalog_change_may_begin(r))
		ask_group(r, g, GOAL_REMOVE, "removed");
}

void api_cluster_stop(struct http_request *r, const json_t *)
{
	ask_cluster(r, GOAL_STOP_UNTIL_BOOT, "stopped the cluster: the hosts can be powered off in any order");
}

void api_cluster_start(struct http_request *r, const json_t *)
{
	ask_cluster(r, GOAL_SERVE, "started the cluster");
}

static bool has_removal(const char *group)
{
	struct pending *pending;

	PENDING_FOREACH(pending, &requests) {
		struct request *q = pending->arg;

		if (q->goal == GOAL_REMOVE && find_pursuit(q, group) != NULL)
			return true;
	}
	return false;
}

void goals_tick(void)
{
	const struct group_record *g;

	/* Completes a removal that an earlier leader began. */
	for (size_t i = 0; node_is_controller() && (g = ctl_group(leader_view(), i)) != NULL; i++)
		if (g->state == STATE_REMOVING && !has_removal(g->name))
			ask_group(NULL, g, GOAL_REMOVE, "removed");
}
