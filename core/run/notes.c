/* What happens on one host and operators want to find among the cluster's events: hooks, the watchdog. It rides on the
 * heartbeats for a while, and whoever is the controller then writes it down. Every node keeps count of what it has heard, so a
 * new controller repeats nothing. */
#include "core/base/clock.h"
#include "core/run/control.h"

#include <inttypes.h>

#define EACH_MS  1000  /* one after the other, each in several heartbeats */
#define LAST_MS  10000 /* nobody decides for so long: it stays in this host's log only */
#define EVENT_MS 3000

void notes_say(struct control *c, const char *text, bool is_bad)
{
	struct notes *n = &c->notes;

	if (n->newest - n->said == NOTES_WAITING) /* the oldest goes */
		n->said++;
	n->newest++;
	str_copy(n->texts[n->newest % NOTES_WAITING].text, NOTE_SIZE, text);
	n->texts[n->newest % NOTES_WAITING].is_bad = is_bad;
	n->texts[n->newest % NOTES_WAITING].queued_ms = clock_now_ms();
}

/* A note that goes out while no controller runs is not recorded, and what it reports may have ended the last controller. */
static bool has_controller_since(const struct control *c, int64_t since_ms)
{
	for (unsigned i = 0; i < c->config->nodes_count; i++)
		if (c->last[i].heartbeat.generation != 0 && c->last[i].at_ms > since_ms)
			return true;
	return false;
}

void notes_fill(struct control *c, struct hb_extra *x)
{
	struct notes *n = &c->notes;
	int64_t now = clock_now_ms();

	if (n->said < n->newest && now - n->since_ms >= EACH_MS &&
	    has_controller_since(c, n->texts[(n->said + 1) % NOTES_WAITING].queued_ms)) {
		n->said++;
		n->since_ms = now;
	}
	if (n->said == 0 || now - n->since_ms > LAST_MS)
		return;
	x->note = n->said;
	x->is_note_bad = n->texts[n->said % NOTES_WAITING].is_bad;
	str_copy(x->note_text, sizeof x->note_text, n->texts[n->said % NOTES_WAITING].text);
}

void notes_heard(struct control *c, int node, const struct hb_extra *x)
{
	struct buf b = {0};

	if (x->note == 0 || x->note == c->last[node].note)
		return;
	c->last[node].note = x->note;
	if (c->leadership != LEADERSHIP_ACTIVE)
		return;
	persist_guard(&b, c->generation);
	buf_printf(&b, "INSERT INTO event (at, generation, severity, text) VALUES (%" PRId64 ", %" PRIu64 ", '%s', ",
	           clock_wall_ms(), c->generation, x->is_note_bad ? "warning" : "info");
	persist_quote(&b, x->note_text);
	buf_puts(&b, ");SELECT 1");
	store_session_query(c->store, b.data, EVENT_MS, NULL, NULL);
	buf_done(&b);
}
