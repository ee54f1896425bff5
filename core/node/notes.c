/* What happens on one host and operators want to find among the cluster's events: hooks, the watchdog. It rides on the
 * heartbeats for a while, and whoever is the controller then writes it down. Every node keeps what it has heard for a while, so
 * that a new controller can add what its predecessor did not commit. */
#include "core/base/clock.h"
#include "core/run/control.h"

#include <inttypes.h>

#define EACH_MS  1000  /* one after the other, each in several heartbeats */
#define LAST_MS     10000 /* no node hears it for so long: it stays in this host's log only */
#define KEPT_MS     300000
#define SAME_MS     30000 /* another node may have heard a note that much earlier, by its own clock */
#define SAME_EVENTS 2000
#define EVENT_MS 3000

void notes_say(struct control *c, const char *text, bool is_bad)
{
	struct notes *n = &c->notes;

	if (n->newest - n->said == NOTES_WAITING) /* the oldest goes */
		n->said++;
	n->newest++;
	str_copy(n->texts[n->newest % NOTES_WAITING].text, NOTE_SIZE, text);
	n->texts[n->newest % NOTES_WAITING].is_bad = is_bad;
}

void notes_fill(struct control *c, struct hb_extra *x)
{
	struct notes *n = &c->notes;
	int64_t now = clock_now_ms();

	if (n->said < n->newest && now - n->since_ms >= EACH_MS) {
		n->said++;
		n->since_ms = now;
	}
	if (n->said == 0 || now - n->since_ms > LAST_MS)
		return;
	x->note = n->said;
	x->is_note_bad = n->texts[n->said % NOTES_WAITING].is_bad;
	str_copy(x->note_text, sizeof x->note_text, n->texts[n->said % NOTES_WAITING].text);
}

/* A retry goes through the ledger session, so that a new controller's first decisions do not wait behind it. */
static void write_event(struct control *c, struct heard_note *h, bool is_retry)
{
	struct buf b = {0};

	h->generation = c->generation;
	persist_guard(&b, c->generation);
	buf_printf(&b, "INSERT INTO event (at, generation, severity, text) SELECT %" PRId64 ", %" PRIu64 ", '%s', ", h->wall_ms,
	           c->generation, h->is_bad ? "warning" : "info");
	persist_quote(&b, h->text);
	if (is_retry) {
		buf_printf(&b,
		           " WHERE NOT EXISTS (SELECT 1 FROM (SELECT at, text FROM event ORDER BY id DESC LIMIT %d) WHERE at > "
		           "%" PRId64 " AND text = ",
		           SAME_EVENTS, h->wall_ms - SAME_MS);
		persist_quote(&b, h->text);
		buf_puts(&b, ")");
	}
	buf_puts(&b, ";SELECT 1");
	store_session_query(is_retry ? c->ledger : c->store, b.data, EVENT_MS, NULL, NULL);
	buf_done(&b);
}

/* The oldest one that this generation has not written. The ledger session works only under the controller's lease. */
static void retry_one(struct control *c, int64_t now)
{
	for (uint64_t i = 0; i < NOTES_KEPT; i++) {
		struct heard_note *h = &c->notes.heard[(c->notes.heard_count + i) % NOTES_KEPT];

		if (h->text[0] == '\0' || h->generation == c->generation || now - h->at_ms > KEPT_MS)
			continue;
		if (store_session_is_connected(c->ledger) && agent_lease_is_valid(c->agent, "controller", now))
			write_event(c, h, true);
		return;
	}
}

void notes_heard(struct control *c, int node, const struct hb_extra *x)
{
	bool is_controller = c->leadership == LEADERSHIP_ACTIVE;
	int64_t now = clock_now_ms();
	struct heard_note *h;

	if (is_controller)
		retry_one(c, now);
	if (x->note == 0 || x->note == c->last[node].note)
		return;
	c->last[node].note = x->note;
	h = &c->notes.heard[c->notes.heard_count++ % NOTES_KEPT];
	*h = (struct heard_note){.is_bad = x->is_note_bad, .at_ms = now, .wall_ms = clock_wall_ms()};
	str_copy(h->text, sizeof h->text, x->note_text);
	if (is_controller)
		write_event(c, h, false);
}
