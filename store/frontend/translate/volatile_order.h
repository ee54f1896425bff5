/* Sorting the rows of a query that has volatile functions. PostgreSQL evaluates a sort key once, also if it is selected, and
 * the other columns after the sort. SQLite evaluates each mention, before the sort. */
#ifndef STORE_FRONTEND_VOLATILE_ORDER_H
#define STORE_FRONTEND_VOLATILE_ORDER_H

#include "store/frontend/translate/select.h"

/* If a volatile key would be written twice, s becomes a query that reads its columns and the keys from a subquery. The keys are
 * replaced too. are_repeated: the caller writes each key twice. */
void volatile_order_keys_first(struct translator *t, struct selection *s, struct expr *keys, size_t count, bool are_repeated);

/* s is sorted by the keys. Its other columns that have effects move to an outer query. */
void volatile_order_effects_last(struct translator *t, struct selection *s, const struct expr *keys, size_t count);

#endif
