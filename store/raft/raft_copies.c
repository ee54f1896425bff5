#include "store/raft/raft_copies.h"

/* The intervals grow with the data, which bounds the share of CPU time. */
#define PERIOD_MS           30000
#define PERIOD_BYTES_PER_MS 1024
#define REPEAT_MS           2000
#define REPEAT_BYTES_PER_MS 32768

/* One node against another decides nothing, even if it is the only voter. */
static bool has_majority(const struct raft_copy *copies, unsigned count, unsigned voter_count, struct raft_digest digest)
{
	unsigned members = 0, voters = 0;

	for (const struct raft_copy *c = copies; c < copies + count; c++) {
		if (c->digest.index != digest.index || c->digest.value != digest.value)
			continue;
		members++;
		if (c->is_voter)
			voters++;
	}
	return members >= 2 && voters > voter_count / 2;
}

enum copy_verdict copies_judge(const struct raft_copy *copies, unsigned count, unsigned voter_count, unsigned *ret_other)
{
	struct raft_digest own = copies[0].digest;
	bool is_pending = false;
	unsigned other = 0;

	if (own.value == 0)
		return COPY_PENDING;
	if (has_majority(copies, count, voter_count, own))
		return COPY_UNCHALLENGED;
	for (unsigned i = 1; i < count; i++) {
		struct raft_digest d = copies[i].digest;

		if (d.index != own.index || d.value == 0) {
			is_pending = true;
		} else if (has_majority(copies, count, voter_count, d)) {
			*ret_other = i;
			return COPY_OUTVOTED;
		} else if (d.value != own.value) {
			other = i;
		}
	}
	if (is_pending)
		return COPY_PENDING;
	if (other == 0)
		return COPY_UNCHALLENGED;
	*ret_other = other;
	return COPY_DISPUTED;
}

bool copies_are_due(const struct raft_copy *copies, unsigned count, int64_t age_ms, uint64_t bytes)
{
	bool is_missing = false;

	if (count < 2 || age_ms < REPEAT_MS + (int64_t)(bytes / REPEAT_BYTES_PER_MS))
		return false;
	if (age_ms >= PERIOD_MS + (int64_t)(bytes / PERIOD_BYTES_PER_MS))
		return true;
	for (const struct raft_copy *c = copies; c < copies + count; c++) {
		if (c->digest.index != 0 && c->digest.value == 0)
			return false;
		is_missing |= c->digest.index == 0 || c->digest.index != copies[0].digest.index;
	}
	return is_missing;
}
