/* Releases up to 0.4.1 have a heartbeat field of its own for each of three findings, and know no list. */
#ifndef LINK_RELEASED_FINDINGS_H
#define LINK_RELEASED_FINDINGS_H

#include "core/link/codec.h"

/* Before a heartbeat is sent: fills those fields from its lists. */
void released_findings_write(const struct heartbeat *hb, struct hb_extra *x);

/* After one from `peer` has arrived: fills its lists from those fields. */
void released_findings_read(const char *peer, const struct heartbeat *hb, struct hb_extra *x);

#endif
