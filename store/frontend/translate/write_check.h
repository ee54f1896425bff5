/* Refuses a write in which SQLite would let one part see the changes of another. */
#ifndef STORE_FRONTEND_WRITE_CHECK_H
#define STORE_FRONTEND_WRITE_CHECK_H

#include "store/frontend/translate/translator.h"

/* sql: the translated statement. t->reads has what its RETURNING and DO UPDATE read. */
void write_check_late_reads(struct translator *t, const char *sql);
void write_check_cascades(struct translator *t, const struct query *q, const struct relation *r);
/* The statement is not known to change at most one row. */
[[nodiscard]] bool write_changes_many(const struct query *q, const struct relation *r);

#endif
