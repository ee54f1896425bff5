#include "core/node/pending.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/base/str.h"
#include "core/node/node.h"
#include "core/node/outbox.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static struct {
	struct pending **list; /* by id */
	size_t count;
	uint64_t last_id;
} requests;

/* The place of the first request with at least this id. */
static size_t find_place(uint64_t id)
{
	size_t low = 0, high = requests.count;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (requests.list[middle]->id < id)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct pending *pending_begin(const struct pending_kind *kind, void *arg, int64_t deadline_ms)
{
	struct pending *p = mem_alloc(sizeof *p);

	assert((kind->reply == nullptr) == (kind->on_reply == nullptr));
	assert(kind->scope != PENDING_IN_CONTROLLER || node_is_controller());

	/* A late reply to an earlier run of this process must match nothing. */
	if (requests.last_id == 0) {
		uint32_t first;

		random_fill(&first, sizeof first);
		requests.last_id = first;
	}
	*p = (struct pending){.kind = kind, .arg = arg, .id = ++requests.last_id, .deadline_ms = deadline_ms};
	requests.list = mem_resize(requests.list, (requests.count + 1) * sizeof(struct pending *));
	requests.list[requests.count++] = p;
	if (deadline_ms != PENDING_FOREVER)
		node_wake();
	return p;
}

void pending_ask(struct pending *p, int node, json_t *frame)
{
	assert(p->kind->reply != nullptr);
	p->asked |= node_bit(node);
	json_object_set_new(frame, "id", json_integer((json_int_t)p->id));
	outbox_send_object(node, frame);
}

void *pending_cancel(struct pending *p)
{
	size_t place = find_place(p->id);
	void *arg = p->arg;

	assert(place < requests.count && requests.list[place] == p);
	requests.count--;
	memmove(requests.list + place, requests.list + place + 1, (requests.count - place) * sizeof(struct pending *));
	free(p);
	return arg;
}

void pending_end(struct pending *p, enum pending_outcome outcome)
{
	const struct pending ended = *p;

	pending_cancel(p);
	ended.kind->on_end(&ended, outcome);
}

struct pending *pending_next(const struct pending_kind *kind, uint64_t *id)
{
	for (size_t place = find_place(*id + 1); place < requests.count; place++) {
		struct pending *p = requests.list[place];

		if (kind == nullptr || p->kind == kind) {
			*id = p->id;
			return p;
		}
	}
	return nullptr;
}

void pending_end_all(const struct pending_kind *kind, enum pending_outcome outcome)
{
	uint64_t last_id = requests.last_id;
	struct pending *p;

	PENDING_FOREACH(p, kind)
		if (p->id <= last_id)
			pending_end(p, outcome);
}

size_t pending_count(const struct pending_kind *kind)
{
	size_t count = 0;

	for (size_t i = 0; i < requests.count; i++)
		count += requests.list[i]->kind == kind;
	return count;
}

void pending_tick(void)
{
	uint64_t last_id = requests.last_id;
	struct pending *p;

	PENDING_FOREACH(p, nullptr) {
		if (p->id > last_id)
			break;
		if (p->kind->scope == PENDING_IN_LEADERSHIP && !node_has_generation())
			pending_end(p, PENDING_DEPOSED);
		else if (p->kind->is_ready != nullptr && p->kind->is_ready(p))
			pending_end(p, PENDING_READY);
		else if (clock_now_ms() >= p->deadline_ms)
			pending_end(p, PENDING_TIMEOUT);
	}
}

void pending_frame(int node, const char *type, const json_t *frame)
{
	uint64_t id = (uint64_t)object_number(frame, "id");
	size_t place = find_place(id);

	if (place == requests.count || requests.list[place]->id != id)
		return; /* it comes too late */

	struct pending *p = requests.list[place];

	if ((p->asked & node_bit(node)) != 0 && strcmp(p->kind->reply, type) == 0)
		p->kind->on_reply(p, node, frame);
}

void pending_controller_ended(void)
{
	struct pending *p;

	PENDING_FOREACH(p, nullptr)
		if (p->kind->scope == PENDING_IN_CONTROLLER)
			pending_end(p, PENDING_DEPOSED);
}

int64_t pending_deadline(void)
{
	int64_t first_ms = PENDING_FOREVER;

	for (size_t i = 0; i < requests.count; i++)
		if (requests.list[i]->deadline_ms < first_ms)
			first_ms = requests.list[i]->deadline_ms;
	return first_ms;
}
