#include "core/run/store_state.h"

#include "core/base/clock.h"
#include "core/run/control.h"

#include <stdio.h>
#include <string.h>

#define ASK_MS   1000
#define QUERY_MS 5000

const struct store_state *store_state_of(const struct control *c, int node)
{
	return node == c->self ? &c->store_states.own : &c->last[node].extra.store;
}

/* A store of the first release has neither column. */
static const char *column(const PGresult *res, const char *name)
{
	int number = PQfnumber(res, name);

	return number >= 0 ? PQgetvalue(res, 0, number) : "";
}

static void answer_cb(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct store_states *s = arg;

	(void)sqlstate;
	(void)message;
	s->is_asking = false;
	s->own = (struct store_state){0};
	if (outcome != STORE_DONE || PQntuples(res) != 1)
		return;
	str_copy(s->own.name, sizeof s->own.name, column(res, "state"));
	str_copy(s->own.detail, sizeof s->own.detail, column(res, "detail"));
}

static void record(struct control *c, int node)
{
	const struct store_state *now = store_state_of(c, node);
	char *recorded = c->store_states.recorded[node], text[NAME_SIZE + NOTE_SIZE + 16];

	if (now->name[0] == '\0' || strcmp(recorded, now->detail) == 0)
		return;
	str_copy(recorded, NOTE_SIZE, now->detail);
	if (now->detail[0] == '\0')
		return;
	snprintf(text, sizeof text, "node %s: %s", c->config->nodes[node].name, now->detail);
	decisions_warn(c, "", text);
}

void store_state_tick(struct control *c)
{
	struct store_states *s = &c->store_states;
	int64_t now_ms = clock_now_ms();

	if (now_ms - s->asked_ms < ASK_MS || c->is_stopping)
		return;
	s->asked_ms = now_ms;
	for (unsigned i = 0; c->leadership == LEADERSHIP_ACTIVE && i < c->config->nodes_count; i++)
		if (ctl_is_online(c->ctl, (int)i, now_ms))
			record(c, (int)i);
	if (s->is_asking || !store_session_is_connected(c->store) || !c->member.is_member)
		return;
	s->is_asking = true;
	store_session_query(c->store, "SHOW mha.node", QUERY_MS, answer_cb, s);
}
