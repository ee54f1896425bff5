#include "core/agent/boots.h"

#define FORGET_MS 10000
#define LONG_AGO  (INT64_MIN / 2)

/* Longer than a lease: whatever a boot has granted or was granted has expired when it no longer counts as alive. */
static int64_t alive_term_ms(const struct boots *b)
{
	return b->profile->lease_ms + b->profile->heartbeat_ms;
}

/* Long enough for the news of a boot to reach every node. */
static int64_t probation_ms(const struct boots *b)
{
	return 3 * b->profile->heartbeat_ms;
}

static bool is_known(const struct boot *boot, int64_t now_ms)
{
	return boot->id != 0 && now_ms - boot->last_ms <= FORGET_MS;
}

/* Another node may have heard it at the very end of its term, and that news needs time to arrive. */
static bool may_be_alive(const struct boots *b, const struct boot *boot, int64_t now_ms)
{
	return boot->id != 0 && now_ms - boot->last_ms <= alive_term_ms(b) + probation_ms(b);
}

static struct boot *find_slot(struct boot *slots, uint64_t id)
{
	struct boot *oldest = &slots[0];

	for (int i = 0; i < BOOTS_PER_NODE; i++) {
		if (slots[i].id == id)
			return &slots[i];
		if (oldest->id != 0 && (slots[i].id == 0 || slots[i].last_ms < oldest->last_ms))
			oldest = &slots[i];
	}
	return oldest;
}

/* Nodes measure a boot's silence slightly differently. A boot keeps its precedence after a short silence and loses it after a
 * long one. In between it ties with its rival, so one node cannot prefer it while another prefers the rival. */
static void resume(struct boots *b, int node, struct boot *boot, int64_t heard_ms, int64_t now_ms)
{
	int64_t rival_ms = now_ms;

	if (heard_ms - boot->last_ms <= alive_term_ms(b))
		return;
	for (const struct boot *other = b->of[node]; other < b->of[node] + BOOTS_PER_NODE; other++)
		if (other != boot && may_be_alive(b, boot, heard_ms) && may_be_alive(b, other, now_ms) &&
		    other->alive_ms < rival_ms)
			rival_ms = other->alive_ms;
	if (rival_ms > boot->alive_ms)
		boot->alive_ms = rival_ms;
}

static struct boot *note(struct boots *b, const struct sighting *s, int64_t now_ms)
{
	struct boot *boot = find_slot(b->of[s->node], s->boot);

	if (boot->id != s->boot || !is_known(boot, now_ms))
		*boot = (struct boot){.id = s->boot,
		                      .known_ms = now_ms,
		                      .alive_ms = now_ms,
		                      .last_ms = LONG_AGO,
		                      .direct_ms = LONG_AGO};
	resume(b, s->node, boot, now_ms - s->age_ms, now_ms);
	if (now_ms - s->age_ms > boot->last_ms)
		boot->last_ms = now_ms - s->age_ms;
	return boot;
}

/* Each was heard well after the other had appeared. A host that reboots never does that. */
static bool have_overlapped(const struct boots *b, const struct boot *x, const struct boot *y)
{
	return x->last_ms > y->known_ms + probation_ms(b) && y->last_ms > x->known_ms + probation_ms(b);
}

enum boot_verdict boots_hear(struct boots *b, int node, uint64_t id, int64_t now_ms)
{
	enum boot_verdict verdict = BOOT_ACCEPTED;
	struct boot *boot;

#ifdef BOOTS_BREAK_ALL /* the simulator's self-test must notice */
	id = 0;
#endif
	if (id == 0)
		return BOOT_ACCEPTED;
	boot = note(b, &(struct sighting){.node = node, .boot = id}, now_ms);
	boot->direct_ms = now_ms;
	for (const struct boot *other = b->of[node]; other < b->of[node] + BOOTS_PER_NODE; other++) {
		if (other == boot || !is_known(other, now_ms))
			continue;
		/* The one that was there first stays. Nodes learn of a boot at slightly different times, so a close race has no
		 * winner: two nodes must never accept different boots. */
		if (may_be_alive(b, other, now_ms) && other->alive_ms - boot->alive_ms < probation_ms(b)) {
			if (have_overlapped(b, boot, other))
				return BOOT_DUPLICATE;
			verdict = BOOT_WAITING;
		} else if (now_ms - boot->alive_ms < probation_ms(b)) {
			verdict = BOOT_WAITING;
		}
	}
	return verdict;
}

void boots_learn(struct boots *b, const struct heartbeat *hb, int64_t now_ms)
{
#ifdef BOOTS_BREAK_SHARING
	return;
#endif
	for (size_t i = 0; i < hb->sighting_count; i++)
		(void)note(b, &hb->sightings[i], now_ms);
}

size_t boots_list(const struct boots *b, int64_t now_ms, struct sighting *ret)
{
	size_t count = 0;

	for (int node = 0; node < MAX_NODES; node++)
		for (const struct boot *boot = b->of[node]; boot < b->of[node] + BOOTS_PER_NODE; boot++)
			if (boot->id != 0 && now_ms - boot->direct_ms <= alive_term_ms(b))
				ret[count++] = (struct sighting){node, (int)(now_ms - boot->direct_ms), boot->id};
	return count;
}

bool boots_is_duplicated(const struct boots *b, int node, int64_t now_ms)
{
	const struct boot *slots = b->of[node];

	for (int i = 0; i < BOOTS_PER_NODE; i++)
		for (int k = 0; k < i; k++)
			if (is_known(&slots[i], now_ms) && is_known(&slots[k], now_ms) &&
			    have_overlapped(b, &slots[i], &slots[k]))
				return true;
	return false;
}
