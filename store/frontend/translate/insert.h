/* INSERT and its ON CONFLICT. */
#ifndef STORE_FRONTEND_INSERT_H
#define STORE_FRONTEND_INSERT_H

#include "store/frontend/translate/translator.h"

/* Returns the statement up to its ON CONFLICT. */
[[nodiscard]] const char *insert_translate(struct translator *t, const struct query *q, const struct relation *r);
/* Returns that clause. name: the target's alias, or its own name. */
[[nodiscard]] const char *insert_conflict(struct translator *t, const struct on_conflict *c, const struct relation *r,
                                          const char *name);
[[nodiscard]] bool insert_has_many_rows(const struct query *q);

#endif
