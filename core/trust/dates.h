/* Wrong clocks, expiring certificates and refused certificate files. None stops the cluster, but the operator has to know. */
#ifndef TRUST_DATES_H
#define TRUST_DATES_H

#include "core/base/err.h"

/* After each attempt to load tls.server. in_use: the PEM text that the servers have, or NULL. outcome->code may be ERR_OK. */
void dates_note_server(const char *in_use, const struct err *outcome);

/* Keeps the clock, the first certificate to expire and the first refused file in this node's heartbeats. */
void dates_tick(void);
void dates_admins_changed(void); /* an administrator's certificate was issued or revoked */

#endif
