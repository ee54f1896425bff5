/* Conditions on a volatile subquery. PostgreSQL tests those on its other columns before it calls the volatile functions. */
#ifndef STORE_FRONTEND_TRANSLATE_VOLATILE_FILTER_H
#define STORE_FRONTEND_TRANSLATE_VOLATILE_FILTER_H

#include "store/frontend/translate/select.h"

/* The part of the outer query's WHERE that can be tested first, as SQL. source is how that query sees the subquery s.
 * is_alone: it has no other source. */
const char *volatile_filter(struct translator *t, const struct selection *s, const struct source *source,
                            const struct term *where, bool is_alone);

#endif
