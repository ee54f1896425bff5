#include "store/frontend/session/repeat.h"

#include "store/frontend/session/session.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* The leader may run fewer than it gets, or none, so their number grows only with its last answer. */
void repeat_gather(struct session *s, struct work_stmt *st, struct buf *values)
{
	const struct statement *statement = s->op.in.st;
	size_t max = MIN(2 * s->repeats.count + 1, WORK_REPEATS_MAX);

	repeat_forget(&s->repeats);
	if (!work_is_forwarded(s->tx_work) || s->op.is_first_write || statement->kind != STATEMENT_SQL)
		return;
	if (st->is_readonly || st->returns_rows || st->is_alone || st->is_ddl || statement->info.uses != 0)
		return;
	st->repeat_count = s->protocol->list_repeats(s, max, values);
	st->repeats = values->data;
	st->repeat_bytes = values->len;
}

static struct work_result result_of(const struct work_outcome *outcome)
{
	return (struct work_result){.is_last = true, .changes = outcome->changes, .effect = outcome->effect};
}

struct work_result repeat_keep(struct session *s, const struct work_result *r)
{
	struct repeats *all = &s->repeats;

	/* These end the whole pipeline, wherever they struck. */
	if (r->earlier_count == 0 || (r->error != nullptr && (r->is_lost || s->op.is_canceled)))
		return *r;
	all->outcomes = mem_alloc(r->earlier_count * sizeof(*all->outcomes));
	all->count = r->earlier_count - 1;
	memcpy(all->outcomes, r->earlier + 1, all->count * sizeof(*all->outcomes));
	if (r->error == nullptr) {
		all->outcomes[all->count++] = (struct work_outcome){r->changes, r->effect};
	} else {
		all->error = mem_alloc(sizeof(*all->error));
		*all->error = *r->error;
	}
	return result_of(&r->earlier[0]);
}

bool repeat_take(struct repeats *all, struct work_result *ret, struct sqlerr *e)
{
	if (all->at < all->count) {
		*ret = result_of(&all->outcomes[all->at++]);
		return true;
	}
	if (all->error == nullptr)
		return false;
	*e = *all->error;
	*ret = (struct work_result){.is_last = true, .error = e};
	return true;
}

void repeat_forget(struct repeats *all)
{
	free(all->outcomes);
	free(all->error);
	*all = (struct repeats){};
}
