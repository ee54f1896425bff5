/* Wrong clocks and expiring certificates. Neither stops the cluster, but the operator has to know. */
#ifndef TRUST_DATES_H
#define TRUST_DATES_H

/* Keeps the clock and the first certificate to expire in this node's heartbeats. */
void dates_tick(void);
void dates_admins_changed(void); /* an administrator's certificate was issued or revoked */

#endif
