#include "core/jobs/store_state.h"

#include "core/base/clock.h"
#include "core/run/control.h"

#include <stdio.h>
#include <string.h>

#define ASK_MS      1000
#define QUERY_MS    5000
#define SILENT_MS   2000  /* without an answer from the store's event loop */
#define STARTING_MS 30000 /* a store that has neither answered nor exited for longer counts as down */
#define SETTLE_MS   5000  /* restarts and elections end sooner, and get no event here */

const struct store_state *store_state_of(const struct control *c, int node)
{
	return node == c->self ? &c->store_states.own : &c->last[node].extra.store;
}

/* --- this node --- */

/* A store of the first release lacks these columns. */
static const char *column(const PGresult *res, const char *name)
{
	int number = PQfnumber(res, name);

	return number >= 0 ? PQgetvalue(res, 0, number) : "";
}

static struct store_state observe(const struct control *c, int64_t now_ms)
{
	const struct store_states *s = &c->store_states;
	int64_t since_ms = s->answered_ms != 0 ? s->answered_ms : c->start_ms;
	struct store_state down = {.name = "down"};

	if (store_watch_silent_ms(&c->store_watch, now_ms) >= SILENT_MS)
		return (struct store_state){.name = "unresponsive", .detail = "its store process does not respond"};
	if (s->failure[0] != '\0') {
		snprintf(down.detail, sizeof down.detail, "its store is down: %.230s", s->failure);
		return down;
	}
	if (s->answer.name[0] != '\0')
		return s->answer;
	if (now_ms - since_ms < STARTING_MS)
		return (struct store_state){.name = "starting", .detail = "its store is starting"};
	str_copy(down.detail, sizeof down.detail, "its store has not started: check its log and the free space in state_dir");
	return down;
}

static void answer_cb(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct control *c = arg;
	struct store_states *s = &c->store_states;

	(void)sqlstate;
	(void)message;
	s->is_asking = false;
	if (outcome != STORE_DONE || PQntuples(res) != 1)
		return;
	str_copy(s->answer.name, sizeof s->answer.name, column(res, "state"));
	str_copy(s->answer.detail, sizeof s->answer.detail, column(res, "detail"));
	s->answer.is_voting = strcmp(column(res, "is_voting"), "t") == 0;
	s->failure[0] = '\0';
	s->answered_ms = clock_now_ms();
	s->own = observe(c, s->answered_ms);
}

static void ask(struct control *c, int64_t now_ms)
{
	struct store_states *s = &c->store_states;
	bool is_settled = strcmp(s->own.name, "ok") == 0;

	if (s->is_asking || (is_settled && now_ms - s->asked_ms < ASK_MS) || !store_session_is_connected(c->store))
		return;
	s->asked_ms = now_ms;
	s->is_asking = true;
	store_session_query(c->store, "SHOW mha.node", QUERY_MS, answer_cb, c);
}

/* --- the controller's events --- */

static bool is_transient(const char *name)
{
	static const char *const names[] = {"starting", "down", "unresponsive", "no_leader", "lagging"};

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

static void record(struct control *c, int node, int64_t now_ms)
{
	const struct store_state *state = store_state_of(c, node);
	struct store_events *n = &c->store_states.nodes[node];
	bool is_watched = c->leadership == LEADERSHIP_ACTIVE && ctl_is_online(c->ctl, node, now_ms);
	char text[NAME_SIZE + NOTE_SIZE + 16];

	if (!is_watched || !is_transient(state->name) || strcmp(state->name, "starting") == 0)
		n->working_ms = now_ms;
	if (!is_watched || state->name[0] == '\0' || strcmp(n->recorded, state->detail) == 0 ||
	    (is_transient(state->name) && now_ms - n->working_ms < SETTLE_MS))
		return;
	str_copy(n->recorded, NOTE_SIZE, state->detail);
	snprintf(text, sizeof text, "node %s: %s", c->config->nodes[node].name,
	         state->detail[0] != '\0' ? state->detail : "its store works again");
	if (state->detail[0] != '\0')
		decisions_warn(c, "", text);
	else if (n->is_failed)
		notes_say(c, text, false);
	n->is_failed = is_transient(state->name);
}

void store_state_tick(struct control *c)
{
	struct store_states *s = &c->store_states;
	int64_t now_ms = clock_now_ms();

	if (c->is_stopping || !c->member.is_member)
		return;
	if (!store_session_is_connected(c->store))
		s->answer = (struct store_state){0};
	s->own = observe(c, now_ms);
	ask(c, now_ms);
	for (unsigned i = 0; i < c->config->nodes_count; i++)
		record(c, (int)i, now_ms);
}
