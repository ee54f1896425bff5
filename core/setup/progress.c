#include "core/setup/progress.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/setup/local_api.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/service.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_US        200000
#define SHOW_MS        1000  /* shorter waits are not shown */
#define ERROR_LIMIT_MS 60000 /* a server's error that lasts or recurs for so long will not go away */
#define VERDICT_MS     15000 /* for the verdict to follow */
#define SEEN_MAX       4096
#define VOTERS_MAX     5

/* What is waited for. The text is in a struct err, which is ERR_TIMEOUT for a wait and ERR_IO for a server's error. */
struct waiting {
	uint32_t seen[SEEN_MAX]; /* hashes of the latest texts */
	size_t seen_count;
	char shown[sizeof(struct err)];
	int64_t changed_ms, shown_ms, failing_ms;
};

/* A server that is retried goes through the same states again and again, which is no progress. */
static bool is_new(struct waiting *w, const char *text)
{
	uint32_t hash = str_hash(text, strlen(text));

	for (size_t i = 0; i < w->seen_count && i < SEEN_MAX; i++)
		if (w->seen[i] == hash)
			return false;
	w->seen[w->seen_count++ % SEEN_MAX] = hash;
	return true;
}

static int wait_a_moment(const struct progress *p, struct waiting *w, const struct err *reason, struct err *e)
{
	int64_t now = clock_now_ms();

	if (w->changed_ms == 0)
		w->shown_ms = now;
	if (reason->code == ERR_IO && w->failing_ms == 0)
		w->failing_ms = now;
	if (is_new(w, reason->text))
		w->changed_ms = now;
	if (now - w->shown_ms >= SHOW_MS && strcmp(w->shown, reason->text) != 0) {
		dialog_say("  %s", reason->text);
		STR_COPY(w->shown, reason->text);
		w->shown_ms = now;
	}
	TRY(dialog_check_interrupt(e));
	if (reason->code == ERR_UNREACHABLE)
		TRY(service_check_running(e));
	if (reason->code == ERR_IO && now - w->failing_ms > (p->timeout_ms < ERROR_LIMIT_MS ? p->timeout_ms : ERROR_LIMIT_MS))
		return err_set(e, ERR_IO, "%s", reason->text);
	if (now - w->changed_ms > p->timeout_ms)
		return err_set(e, ERR_TIMEOUT, "no progress for %lld s: %s", (long long)(p->timeout_ms / 1000), reason->text);
	usleep(POLL_US);
	return ERR_OK;
}

int progress_wait_for_node(const struct progress *p, struct err *e)
{
	struct waiting w = {0};
	struct err reason = ERR_INIT;

	while (local_api_call(p->config, "/v1/routes", NULL, NULL, &reason) == ERR_UNREACHABLE)
		TRY(wait_a_moment(p, &w, &reason, e));
	return ERR_OK;
}

int progress_post(const struct progress *p, const char *path, const json_t *body, struct err *e)
{
	struct waiting w = {0};
	struct err reason = ERR_INIT;
	json_auto_t *reply = NULL;
	const json_t *warnings;
	int rc;

	while ((rc = local_api_call(p->config, path, body, &reply, &reason)) == ERR_UNREACHABLE || rc == ERR_NOQUORUM)
		TRY(wait_a_moment(p, &w, &reason, e));
	warnings = json_object_get(reply, "warnings");
	for (size_t i = 0; i < json_array_size(warnings); i++)
		dialog_say("warning: %s", json_string_value(json_array_get(warnings, i)));
	return rc == ERR_OK || rc == ERR_EXISTS ? ERR_OK : err_set(e, reason.code, "%s", reason.text);
}

/* --- reading the status --- */

static bool has_text(const json_t *o, const char *key, const char *text)
{
	return strcmp(object_text(o, key), text) == 0;
}

static size_t count_with(const json_t *list, const char *key, const char *text)
{
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(list); i++)
		count += has_text(json_array_get(list, i), key, text) ? 1 : 0;
	return count;
}

static bool runs_here(const struct config *c, const json_t *group)
{
	for (unsigned i = 0; i < c->engines_count; i++)
		if (has_text(group, "engine", c->engines[i].engine))
			return true;
	return config_find_instance(c, object_text(group, "name")) != NULL;
}

/* state is that of this host's instance in the status, which may be the name of an operation. */
static const char *describe_state(const char *state)
{
	static const char *const texts[][2] = {
	        {"", "waiting for the leader to register this host's server"},
	        {"rebuild", "preparing a base backup"},
	        {"rewind", "rewinding this host's data"},
	        {"not receiving", "waiting for the replica to connect to the primary"},
	        {"not applying", "waiting for the replica to apply changes"},
	        {"not responding", "waiting for this host's server to respond"},
	};

	for (size_t i = 0; i < countof(texts); i++)
		if (strcmp(state, texts[i][0]) == 0)
			return texts[i][1];
	return "starting this host's server";
}

static int check_server(const struct config *c, const json_t *group, struct err *why)
{
	const json_t *own = object_find(json_object_get(group, "instances"), "node", c->node),
	             *copy = json_object_get(own, "copy");
	const char *name = object_text(group, "name");

	if (has_text(own, "state", "running") && (has_text(group, "state", "steady") || has_text(own, "role", "replica")))
		return ERR_OK;
	if (json_is_object(copy))
		return err_set(why, ERR_TIMEOUT, "group %s: taking a base backup, %lld MB copied", name,
		               (long long)(object_number(copy, "bytes") >> 20));
	if (!has_text(own, "error", ""))
		return err_set(why, ERR_IO, "group %s: %s", name, object_text(own, "error"));
	if (!has_text(group, "state", "steady") && !has_text(group, "reason", ""))
		return err_set(why, ERR_TIMEOUT, "group %s: %s", name, object_text(group, "reason"));
	return err_set(why, ERR_TIMEOUT, "group %s: %s", name, describe_state(object_text(own, "state")));
}

static int check_sync(const json_t *group, struct err *why)
{
	const json_t *instances = json_object_get(group, "instances"), *instance;
	bool has_candidate = false;
	size_t i;

	json_array_foreach(instances, i, instance) {
		if (json_is_true(json_object_get(instance, "sync")))
			return ERR_OK;
		if (has_text(instance, "role", "replica") && has_text(instance, "state", "running") &&
		    has_text(instance, "tags", "") &&
		    !json_is_false(json_object_get(json_object_get(instance, "fitness"), "fit")))
			has_candidate = true;
	}
	if (!has_candidate || !has_text(group, "durability", "sync") || json_is_true(json_object_get(group, "paused")))
		return ERR_OK;
	return err_set(why, ERR_TIMEOUT, "group %s: waiting for a replica to become synchronous", object_text(group, "name"));
}

/* A read-only VIP may need a replica that has yet to join, and a stopped group's VIP has no holder. */
static const json_t *find_awaited_vip(const json_t *status)
{
	const json_t *vips = json_object_get(status, "vips"), *groups = json_object_get(status, "groups");

	for (size_t i = 0; i < json_array_size(vips); i++) {
		const json_t *vip = json_array_get(vips, i);
		const char *colon = strchr(object_text(vip, "owner"), ':');

		if (colon != NULL && has_text(object_find(groups, "name", colon + 1), "state", "stopped"))
			continue;
		if (has_text(vip, "holder", "") && strncmp(object_text(vip, "owner"), "replica:", strlen("replica:")) != 0)
			return vip;
	}
	return NULL;
}

static int check_settled(const json_t *status, struct err *why)
{
	const json_t *nodes = json_object_get(status, "nodes"), *vip = find_awaited_vip(status);
	const json_t *groups = json_object_get(status, "groups");
	size_t count = json_array_size(nodes) < VOTERS_MAX ? json_array_size(nodes) : VOTERS_MAX,
	       wanted = (count - 1) / 2 * 2 + 1;

	if (count_with(nodes, "state", "online") == json_array_size(nodes) &&
	    json_array_size(nodes) - count_with(nodes, "role", "standby") < wanted)
		return err_set(why, ERR_TIMEOUT, "waiting for %zu nodes to become voters", wanted);
	for (size_t i = 0; i < json_array_size(groups); i++)
		TRY(check_sync(json_array_get(groups, i), why));
	if (vip != NULL)
		return err_set(why, ERR_TIMEOUT, "waiting for the VIP %s: %s", object_text(vip, "address"),
		               object_text(json_array_get(json_object_get(json_object_get(vip, "health"), "reasons"), 0),
		                           "text"));
	return ERR_OK;
}

static int check_goal(const struct progress *p, const json_t *status, enum progress_goal goal, struct err *why)
{
	const struct config *c = p->config;
	const json_t *groups = json_object_get(status, "groups");

	if (!json_is_true(json_object_get(status, "quorum")))
		return err_set(why, ERR_TIMEOUT, "waiting for a leader");
	if (goal == PROGRESS_LEADER)
		return ERR_OK;
	if (!has_text(object_find(json_object_get(status, "nodes"), "name", c->node), "state", "online"))
		return err_set(why, ERR_TIMEOUT, "waiting for the leader to reach this node at %s, ports %u and %u", c->address,
		               c->ports.peer, c->ports.raft);
	if (p->group != NULL && object_find(groups, "name", p->group) == NULL)
		return err_set(why, ERR_TIMEOUT, "waiting for group %s", p->group);
	for (size_t i = 0; i < json_array_size(groups); i++) {
		const json_t *group = json_array_get(groups, i);

		if (p->is_repeated && has_text(group, "state", "stopped"))
			continue;
		if (runs_here(c, group))
			TRY(check_server(c, group, why));
	}
	return goal == PROGRESS_SETTLED ? check_settled(status, why) : ERR_OK;
}

/* The sessions are counted together with the first findings. */
static bool has_unchecked_instance(const struct config *c, const json_t *status)
{
	const json_t *groups = json_object_get(status, "groups");

	for (size_t i = 0; i < json_array_size(groups); i++) {
		const json_t *own = object_find(json_object_get(json_array_get(groups, i), "instances"), "node", c->node);

		if (json_is_false(json_object_get(json_object_get(own, "fitness"), "checked")))
			return true;
		if (has_text(own, "state", "running") && json_is_null(json_object_get(own, "sessions")))
			return true;
	}
	return false;
}

/* Fewer than three nodes are never redundant. */
static bool is_verdict_due(const struct config *c, const json_t *status)
{
	const json_t *health = json_object_get(status, "health");

	if (has_unchecked_instance(c, status))
		return true;
	return has_text(health, "status", "down") ||
	       (has_text(health, "status", "degraded") && json_array_size(json_object_get(status, "nodes")) >= 3);
}

static bool is_own_server_progressing(const struct config *c, const json_t *status)
{
	const json_t *groups = json_object_get(status, "groups");

	for (size_t i = 0; i < json_array_size(groups); i++) {
		const json_t *own = object_find(json_object_get(json_array_get(groups, i), "instances"), "node", c->node);

		if (json_is_true(json_object_get(own, "progressing")) && !has_text(own, "state", "running"))
			return true;
	}
	return false;
}

int progress_wait(const struct progress *p, enum progress_goal goal, json_t **ret, struct err *e)
{
	struct waiting w = {0};
	struct err why = ERR_INIT;
	int64_t reached_ms = 0;

	for (;;) {
		json_auto_t *status = NULL;
		int rc = local_api_call(p->config, "/v1/status", NULL, &status, &why);

		if (rc == ERR_OK)
			rc = check_goal(p, status, goal, &why);
		else if (rc == ERR_REFUSED || (rc != ERR_UNREACHABLE && goal != PROGRESS_LEADER))
			(void)err_set(&why, ERR_TIMEOUT, "waiting for the cluster to reach this node at %s, ports %u and %u",
			              p->config->address, p->config->ports.peer, p->config->ports.raft);
		if (rc == ERR_OK && reached_ms == 0)
			reached_ms = clock_now_ms();
		if (rc == ERR_OK && (goal != PROGRESS_SETTLED || !is_verdict_due(p->config, status) ||
		                     clock_now_ms() - reached_ms > VERDICT_MS)) {
			if (ret != NULL)
				*ret = json_incref(status);
			return ERR_OK;
		}
		if (is_own_server_progressing(p->config, status))
			w.changed_ms = clock_now_ms();
		if (rc == ERR_OK)
			usleep(POLL_US);
		else
			TRY(wait_a_moment(p, &w, &why, e));
	}
}
