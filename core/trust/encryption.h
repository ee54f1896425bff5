/* Turns the encryption of secrets on in an upgraded cluster, and encrypts those that an earlier release or a restored backup
 * left in plain text. The controller commits a key only when every data node has saved it. `cluster init` commits its own. */
#ifndef JOBS_ENCRYPTION_H
#define JOBS_ENCRYPTION_H

#include <jansson.h>

#define ENCRYPTION_SCHEMA 10 /* a store with this schema has no node that cannot decrypt */

void encryption_begin(const json_t *records);
void encryption_tick(void);

#endif
