#include "core/host/system/connection_table.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <stdlib.h>
#include <string.h>

#define ALL_NODES ((node_set) ~(node_set)0)

static size_t slot_count(const struct connection_table *t)
{
	return t->blocks * CONNECTION_BLOCK_SLOTS;
}

static bool is_free(const struct connection_slot *s)
{
	return s->connection.port == 0;
}

static bool is_empty(const struct connection_table *t, size_t block)
{
	for (size_t i = 0; block < t->blocks && i < CONNECTION_BLOCK_SLOTS; i++)
		if (!is_free(&t->slots[block * CONNECTION_BLOCK_SLOTS + i]))
			return false;
	return true;
}

static void resize(struct connection_table *t, size_t blocks)
{
	size_t before = slot_count(t);

	if (blocks == t->blocks)
		return;
	t->blocks = blocks;
	if (blocks == 0) {
		free(t->slots);
		t->slots = NULL;
		return;
	}
	t->slots = mem_resize(t->slots, slot_count(t) * sizeof *t->slots);
	if (slot_count(t) > before)
		memset(t->slots + before, 0, (slot_count(t) - before) * sizeof *t->slots);
}

void connection_table_done(struct connection_table *t)
{
	resize(t, 0);
}

size_t connection_table_count(const struct connection_table *t)
{
	size_t count = 0;

	for (size_t i = 0; i < slot_count(t); i++)
		count += !is_free(&t->slots[i]);
	return count;
}

static void set_slot(struct connection_table *t, size_t i, struct vip_connection connection)
{
	t->slots[i] = (struct connection_slot){.connection = connection};
	t->unsent[i / CONNECTION_BLOCK_SLOTS] = ALL_NODES;
}

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct vip_connection));
}

/* The kernel may list a socket twice while its hash table changes. Returns the new count. */
static size_t sort_unique(struct vip_connection *list, size_t count)
{
	size_t kept = 0;

	if (count > 0)
		qsort(list, count, sizeof *list, compare);
	for (size_t i = 0; i < count; i++)
		if (kept == 0 || compare(&list[kept - 1], &list[i]) != 0)
			list[kept++] = list[i];
	return kept;
}

/* Removes from the sorted list what the table has already, and expires the other entries. Returns the new count. */
static size_t match_slots(struct connection_table *t, struct vip_connection *open, size_t count, int64_t now_ms)
{
	AUTO(free_local) bool *is_listed = mem_alloc(count + 1);
	size_t kept = 0;

	for (size_t i = 0; i < slot_count(t); i++) {
		struct connection_slot *s = &t->slots[i];
		const struct vip_connection *found;

		if (is_free(s))
			continue;
		found = count > 0 ? bsearch(&s->connection, open, count, sizeof *open, compare) : NULL;
		if (found != NULL && !is_listed[found - open]) {
			is_listed[found - open] = true;
			*s = (struct connection_slot){.connection = *found};
		} else if (s->expires_ms == 0) {
			s->expires_ms = now_ms + CONNECTION_LINGER_MS;
		} else if (now_ms >= s->expires_ms) {
			set_slot(t, i, (struct vip_connection){0});
		}
	}
	for (size_t i = 0; i < count; i++)
		if (!is_listed[i])
			open[kept++] = open[i];
	return kept;
}

void connection_table_update(struct connection_table *t, struct vip_connection *open, size_t count, int64_t now_ms)
{
	size_t left = match_slots(t, open, sort_unique(open, count), now_ms), blocks;

	for (size_t i = 0; left > 0 && i < CONNECTIONS_MAX; i++) {
		if (i == slot_count(t))
			resize(t, t->blocks + 1);
		if (is_free(&t->slots[i]))
			set_slot(t, i, open[--left]);
	}
	for (size_t i = 0; left > 0 && i < slot_count(t); i++) /* in a full table, closed connections give way */
		if (t->slots[i].expires_ms != 0)
			set_slot(t, i, open[--left]);
	t->untracked = (uint32_t)left;
	for (blocks = t->blocks; blocks > 0 && is_empty(t, blocks - 1);)
		blocks--;
	resize(t, blocks);
}

void connection_table_inherit(struct connection_table *t, int64_t until_ms)
{
	for (size_t i = 0; i < slot_count(t); i++) {
		t->slots[i].is_inherited = !is_free(&t->slots[i]);
		t->slots[i].expires_ms = until_ms;
	}
	t->untracked = 0;
	connection_table_resend(t, ALL_NODES);
}

/* The first block is sent even if there is none, because it tells the receiver the table's size. */
void connection_table_resend(struct connection_table *t, node_set nodes)
{
	for (size_t i = 0; i == 0 || i < t->blocks; i++)
		t->unsent[i] |= nodes;
}

struct connection_block connection_table_block(const struct connection_table *t, size_t index)
{
	struct connection_block block = {0};

	for (size_t i = 0; index < t->blocks && i < CONNECTION_BLOCK_SLOTS; i++)
		block.list[i] = t->slots[index * CONNECTION_BLOCK_SLOTS + i].connection;
	return block;
}

void connection_table_replace(struct connection_table *t, size_t index, const struct connection_block *block, size_t blocks)
{
	resize(t, blocks);
	for (size_t i = 0; index < blocks && i < CONNECTION_BLOCK_SLOTS; i++)
		t->slots[index * CONNECTION_BLOCK_SLOTS + i] = (struct connection_slot){.connection = block->list[i]};
}

void connection_table_fill(struct connection_table *t, size_t index, const struct connection_block *block)
{
	if (is_empty(t, index))
		connection_table_replace(t, index, block, index < t->blocks ? t->blocks : index + 1);
}
