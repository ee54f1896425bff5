/* The sqlite dialect enforces no types, so under mha.protect_tables it cannot write the tables of the postgresql dialect. */
#ifndef STORE_FRONTEND_OWNERSHIP_H
#define STORE_FRONTEND_OWNERSHIP_H

#include "store/frontend/shadow/shadow.h"

/* For a statement of the sqlite dialect that has been prepared as sql. Errors: 42501. */
[[nodiscard]] int ownership_check(struct shadow *sh, const char *sql, const struct shadow_info *info, struct sqlerr *e);

#endif
