/* The values and defaults that a write assigns to columns. Types and lengths are enforced here. */
#ifndef STORE_FRONTEND_ASSIGN_H
#define STORE_FRONTEND_ASSIGN_H

#include "store/frontend/translate/translator.h"

[[nodiscard]] const char *assign_value(struct translator *t, struct expr x, const struct relation_column *c);
[[nodiscard]] const char *assign_term(struct translator *t, const struct term *term, const struct relation_column *c);
/* SQLite would give an omitted column another value than PostgreSQL. */
[[nodiscard]] bool assign_needs_default(struct translator *t, const struct relation_column *c);
[[nodiscard]] const char *assign_default(struct translator *t, const struct relation_column *c);
[[nodiscard]] bool assign_has_column(const struct list *columns, const struct relation_column *c);
/* Adds the named column of r to the list. NULL: the translation has failed. */
const struct relation_column *assign_add_column(struct translator *t, const struct relation *r, const char *name,
                                                struct list *to);
/* Returns columns: the quoted names, and the values that they store. */
[[nodiscard]] struct list assign_set(struct translator *t, const struct relation *r, const struct list *set);
[[nodiscard]] const char *assign_set_sql(struct translator *t, const struct list *values);

#endif
