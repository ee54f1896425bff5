#include "store/frontend/session/snapshot.h"

#include "store/frontend/session/session.h"
#include "store/frontend/session/transaction.h"

#include <assert.h>

void snapshot_open(struct session *s)
{
	assert(!s->tx_has_written);
	if (s->snapshot.is_open)
		return;
	s->snapshot = (struct snapshot){.is_open = true,
	                                .tx_work = s->tx_work,
	                                .has_slot = s->has_slot,
	                                .tx_may_block = s->tx_may_block};
	s->tx_work = nullptr;
	s->has_slot = false;
}

void snapshot_close(struct session *s)
{
	if (!s->snapshot.is_open)
		return;
	transaction_forget(s);
	s->tx_work = s->snapshot.tx_work;
	s->has_slot = s->snapshot.has_slot;
	s->tx_may_block = s->snapshot.tx_may_block;
	s->snapshot = (struct snapshot){};
}
