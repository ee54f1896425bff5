/* Migrates the store's schema, and stops a node whose build is too old for it. */
#ifndef JOBS_UPGRADE_H
#define JOBS_UPGRADE_H

#include <jansson.h>

void upgrade_connected(void); /* the store answers: what does it know? */
void upgrade_tick(void);
void upgrade_begin(const json_t *records);
void upgrade_heard(int node); /* its heartbeat was kept */

#endif
