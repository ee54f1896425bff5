/* The catalog (core/config/catalog.h) in the store. It consists of the tables db_group and vip, one policy row per group with
 * the rest of its entry, and a row that counts the changes. Each controller publishes what it has read. */
#ifndef JOBS_CATALOG_RECORDS_H
#define JOBS_CATALOG_RECORDS_H

#include "core/base/str.h"

#include <jansson.h>

void catalog_records_begin(const json_t *records);
void catalog_records_tick(void);

/* Append a statement. group is an entry of the catalog; borrowed. */
void catalog_records_put_group(struct buf *b, const json_t *group);
void catalog_records_count_change(struct buf *b);

#endif
