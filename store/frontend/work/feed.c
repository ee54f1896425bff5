#include "store/frontend/work/feed.h"

#include "store/frontend/work/database.h"
#include "store/frontend/work/notify_replay.h"
#include "store/frontend/work/notify_source.h"
#include "store/frontend/work/wire.h"
#include "store/frontend/work/work_frame.h"

#include <stdlib.h>
#include <string.h>

#define QUEUE_MAX_BYTES ((size_t)4 << 20) /* of changes: a node that takes none in reads everything again */

struct feed {
	TAILQ_ENTRY(feed) link;
	struct works *ws;
	struct wire *wire;
	enum { FEED_WAITS, FEED_REPLAYS, FEED_IS_LIVE } state;
	struct watch_ask last; /* told, or asked for */
	struct buf held;       /* made during the replay */
	size_t sent, queued;   /* bytes of changes in the write that is under way, and in the next; what else is on the wire may
	                          be much more: rows */
	bool has_missed;
	struct reader_job *job;
	struct dq_value event;
};

static void send_change(struct feed *fd, const struct change *c)
{
	bool is_idle = wire_queued(fd->wire) == 0;
	size_t before = wire_out(fd->wire)->len;

	work_frame_put_change(wire_out(fd->wire), c);
	*(is_idle ? &fd->sent : &fd->queued) += wire_out(fd->wire)->len - before;
	wire_flush(fd->wire);
}

static void tell_missed(struct feed *fd)
{
	struct change lost = {.revision = fd->last.revision, .is_lost = true};

	if (!fd->has_missed || fd->state != FEED_IS_LIVE)
		return;
	fd->has_missed = false;
	send_change(fd, &lost);
}

static void put(struct feed *fd, const struct change *c)
{
	if (fd->sent + fd->queued + fd->held.len > QUEUE_MAX_BYTES) {
		fd->has_missed = true;
	} else if (fd->state == FEED_REPLAYS) {
		work_frame_put_change(&fd->held, c);
	} else {
		tell_missed(fd);
		send_change(fd, c);
	}
}

void feed_written(struct feed *fd)
{
	fd->sent = fd->queued;
	fd->queued = 0;
	if (fd->sent == 0)
		tell_missed(fd);
}

/* --- what was missed: the tables' changes, then the events --- */

static void go_live(struct feed *fd)
{
	work_frame_put_watch(wire_out(fd->wire), FRAME_LIVE, &fd->last);
	buf_add(wire_out(fd->wire), fd->held.data, fd->held.len);
	buf_done(&fd->held);
	fd->state = FEED_IS_LIVE;
	wire_flush(fd->wire);
	tell_missed(fd);
}

static void events_cb(void *arg, const struct dq_result *r)
{
	struct feed *fd = arg;
	size_t i;

	if (r->is_last)
		fd->job = NULL;
	for (i = 0; i < r->row_count; i++) {
		struct change c = notify_event_at(&r->values[2 * i]);

		fd->last.event = c.revision;
		if (c.payload != NULL)
			work_frame_put_change(wire_out(fd->wire), &c);
	}
	if (!r->is_last)
		return;
	if (r->code == 0)
		go_live(fd);
	else
		fd->state = FEED_WAITS; /* for the next leadership, here or elsewhere */
}

static void read_events(void *arg)
{
	struct feed *fd = arg;
	bool is_from_now = fd->last.event == WATCH_NOW;

	fd->event = (struct dq_value){.type = DQ_INTEGER, .u.i = (int64_t)fd->last.event};
	fd->job = reader_run(fd->ws->databases[1].reader, is_from_now ? NOTIFY_LAST_EVENT : NOTIFY_NEXT_EVENTS, &fd->event,
	                     is_from_now ? 0 : 1, events_cb, fd);
}

static void replayed_cb(void *arg, const struct change *c)
{
	struct feed *fd = arg;

	if (c->revision > fd->last.revision)
		fd->last.revision = c->revision;
	work_frame_put_change(wire_out(fd->wire), c);
}

static void start(struct feed *fd)
{
	fd->state = FEED_REPLAYS;
	if (fd->last.has_tables && fd->last.revision != WATCH_NOW) {
		notify_replay(fd->ws, fd->last.revision, replayed_cb, read_events, fd);
		return;
	}
	fd->last.revision = notify_last(fd->ws);
	read_events(fd);
}

static void stop(struct feed *fd)
{
	notify_forget_replay(fd->ws, fd);
	if (fd->job != NULL)
		reader_abandon(fd->job);
	fd->job = NULL;
	buf_done(&fd->held);
	fd->state = FEED_WAITS;
}

/* --- for all --- */

bool feed_has_tables(const struct works *ws)
{
	const struct feed *fd;

	TAILQ_FOREACH(fd, &ws->feeds, link)
	if (fd->last.has_tables)
		return true;
	return false;
}

void feed_start(struct works *ws)
{
	struct feed *fd;

	TAILQ_FOREACH(fd, &ws->feeds, link)
	if (fd->state == FEED_WAITS)
		start(fd);
}

void feed_start_events(struct works *ws)
{
	struct feed *fd;

	TAILQ_FOREACH(fd, &ws->feeds, link)
	if (fd->state == FEED_WAITS && !fd->last.has_tables)
		start(fd);
}

void feed_begin_again(struct works *ws)
{
	struct feed *fd;

	TAILQ_FOREACH(fd, &ws->feeds, link)
	stop(fd);
}

void feed_tell(struct works *ws, const struct change *c)
{
	struct feed *fd;

	TAILQ_FOREACH(fd, &ws->feeds, link)
	{
		if (fd->state == FEED_WAITS || (c->payload == NULL && !fd->last.has_tables))
			continue;
		put(fd, c);
		if (fd->state == FEED_IS_LIVE)
			*(c->payload != NULL ? &fd->last.event : &fd->last.revision) = c->revision;
	}
}

/* --- life --- */

struct feed *feed_new(struct works *ws, struct wire *wire, const struct watch_ask *a)
{
	struct feed *fd = mem_alloc(sizeof(*fd));

	fd->ws = ws;
	fd->wire = wire;
	fd->last = *a;
	TAILQ_INSERT_TAIL(&ws->feeds, fd, link);
	notify_feed_waits(ws);
	return fd;
}

void feed_free(struct feed *fd)
{
	if (fd == NULL)
		return;
	stop(fd);
	TAILQ_REMOVE(&fd->ws->feeds, fd, link);
	free(fd);
}
