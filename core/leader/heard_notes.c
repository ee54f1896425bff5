#include "core/leader/heard_notes.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/host/member.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#define KEPT_MS     300000
#define SAME_MS     30000 /* another node may have heard a note that much earlier, by its own clock */
#define SAME_EVENTS 2000
#define EVENT_MS    3000
#define NOTES_KEPT  16

struct heard_note {
	char text[NOTE_SIZE]; /* "": none */
	char group[NAME_SIZE];
	bool is_bad;
	int64_t at_ms, wall_ms;
	uint64_t generation; /* under which this node has written it; 0: it has not */
};

static struct heard_note heard[NOTES_KEPT]; /* from all nodes */
static uint64_t heard_count;

/* A retry goes through the ledger session, so that a new controller's first decisions do not wait behind it. */
static void write_event(struct heard_note *h, bool is_retry)
{
	AUTO(buf_done) struct buf b = {};

	h->generation = this_node->generation;
	txn_begin(&b);
	sql_add(&b, "INSERT INTO event (at, generation, severity, group_name, text) SELECT ?, ?, ?, ?, ?", h->wall_ms,
	        this_node->generation, h->is_bad ? "warning" : "info", h->group, h->text);
	if (is_retry) {
		sql_add(&b,
		        " WHERE NOT EXISTS (SELECT 1 FROM (SELECT at, text FROM event ORDER BY id DESC LIMIT ?) WHERE at > ? "
		        "AND text = ?)",
		        SAME_EVENTS, h->wall_ms - SAME_MS, h->text);
	}
	buf_puts(&b, ";SELECT 1");
	(is_retry ? records_look : records_query)(b.data, EVENT_MS, NULL, NULL);
}

/* The oldest one that this generation has not written. The ledger session works only under the controller's lease. */
static void retry_one(int64_t now)
{
	for (uint64_t i = 0; i < NOTES_KEPT; i++) {
		struct heard_note *h = &heard[(heard_count + i) % NOTES_KEPT];

		if (h->text[0] == '\0' || h->generation == this_node->generation || now - h->at_ms > KEPT_MS)
			continue;
		if (records_can_look() && agent_lease_is_valid(host_agent(), "controller", now))
			write_event(h, true);
		return;
	}
}

void notes_heard(const struct hb_extra *x, bool is_new)
{
	bool is_controller = node_is_controller();
	int64_t now = clock_now_ms();
	struct heard_note *h;

	if (is_controller)
		retry_one(now);
	if (!is_new)
		return;
	h = &heard[heard_count++ % NOTES_KEPT];
	*h = (struct heard_note){.is_bad = x->is_note_bad, .at_ms = now, .wall_ms = clock_wall_ms()};
	STR_COPY(h->text, x->note_text);
	STR_COPY(h->group, x->note_group);
	if (is_controller)
		write_event(h, false);
}
