#include "store/client/role_events.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "store/client/subscription.h"

#include <string.h>

#define STATUS_MS 1000
#define AGAIN_MS  250 /* and twice that each time, since a group may stay stopped */
#define DOUBLINGS 5

static void tell(struct mha_subscription *s, int kind, const char *group, const char *node, const char *text)
{
	const mha_event e =
	        {.kind = kind, .id = s->last, .at_us = clock_wall_ms() * 1000, .group = group, .node = node, .text = text};

	if (subscription_wants(s, kind))
		subscription_tell(s, &e);
}

static void set_unknown(struct role_events *r, const char *group, bool is_unknown)
{
	if (r->groups == nullptr)
		r->groups = json_object();
	json_object_set_new(r->groups, group, json_boolean(is_unknown));
}

static bool has_unknown(const struct role_events *r)
{
	const char *name;
	json_t *is_unknown;

	json_object_foreach(r->groups, name, is_unknown) {
		if (json_is_true(is_unknown))
			return true;
	}
	return r->is_leader_unknown;
}

void role_events_note(struct mha_subscription *s, const mha_event *e)
{
	struct role_events *r = &s->roles;

	if (e->kind == MHA_EVENT_LEADER)
		r->is_leader_unknown = false;
	if (e->group[0] != '\0' && subscription_wants(s, MHA_EVENT_PRIMARY) &&
	    (e->kind == MHA_EVENT_PRIMARY || json_object_get(r->groups, e->group) == nullptr))
		set_unknown(r, e->group, false);
	if (has_unknown(r))
		r->ask_at_ms = r->ask_count = 0;
}

void role_events_lose(struct mha_subscription *s)
{
	struct role_events *r = &s->roles;
	const char *name;
	json_t *is_unknown;

	r->ask_at_ms = r->ask_count = 0;
	if (!r->is_leader_unknown && subscription_wants(s, MHA_EVENT_LEADER)) {
		r->is_leader_unknown = true;
		tell(s, MHA_EVENT_LEADER, "", "", "no leader is reachable");
	}
	json_object_foreach(r->groups, name, is_unknown) {
		if (json_is_true(is_unknown))
			continue;
		set_unknown(r, name, true);
		tell(s, MHA_EVENT_PRIMARY, name, "", "the primary is unknown, because no leader is reachable");
	}
}

/* On a session of its own, since a failure would cost the subscription's. nullptr: no leader has answered. Returned. */
static json_t *read_status(struct mha *m)
{
	int64_t deadline_ms = clock_now_ms() + STATUS_MS;
	struct session *session = nullptr;
	PGresult *res = nullptr;
	json_auto_t *status = nullptr;

	if (session_open(m, TO_STORE, deadline_ms, &session) == MHA_OK &&
	    session_do(session, "SHOW mha.status", deadline_ms, &res) == MHA_OK)
		status = json_loads(PQgetvalue(res, 0, 0), 0, nullptr);
	PQclear(res);
	session_free(session);
	return json_is_true(json_object_get(status, "quorum")) ? json_incref(status) : nullptr;
}

/* An operation ends with an event of the cluster's own, and only that may end a subscriber's pause. */
static bool is_settled(const json_t *group)
{
	const char *primary = object_text(group, "primary");
	const json_t *instance = object_find(json_object_get(group, "instances"), "node", primary);

	return strcmp(object_text(group, "state"), "steady") == 0 && strcmp(object_text(group, "lease"), primary) == 0 &&
	       strcmp(object_text(instance, "role"), "primary") == 0;
}

static void restore_groups(struct mha_subscription *s, const json_t *status)
{
	struct role_events *r = &s->roles;
	json_auto_t *before = r->groups;
	json_t *group;
	size_t i;

	r->groups = nullptr;
	r->has_all_groups = true;
	json_array_foreach(json_object_get(status, "groups"), i, group) {
		const char *name = object_text(group, "name");
		bool was_unknown = json_is_true(json_object_get(before, name));

		set_unknown(r, name, was_unknown && !is_settled(group));
		if (was_unknown && is_settled(group))
			tell(s, MHA_EVENT_PRIMARY, name, object_text(group, "primary"), "the primary is known again");
	}
}

void role_events_restore(struct mha_subscription *s)
{
	struct role_events *r = &s->roles;
	bool has_groups = subscription_wants(s, MHA_EVENT_PRIMARY);

	if (clock_now_ms() < r->ask_at_ms || !(has_unknown(r) || (has_groups && !r->has_all_groups)))
		return;
	json_auto_t *status = read_status(s->mha);

	r->ask_at_ms = clock_now_ms() + (AGAIN_MS << r->ask_count);
	r->ask_count += r->ask_count < DOUBLINGS;
	if (status == nullptr)
		return;
	if (r->is_leader_unknown) {
		r->is_leader_unknown = false;
		tell(s, MHA_EVENT_LEADER, "", object_text(status, "leader"), "the leader is reachable again");
	}
	if (has_groups)
		restore_groups(s, status);
}
