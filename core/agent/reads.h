/* Reads from replicas on this node (ADR 0046): when a replica's port may be open to clients, and the lease and the addresses of
 * the group's read-only VIPs. keeper.c opens and closes the port. */
#ifndef AGENT_READS_H
#define AGENT_READS_H

#include "core/agent/agent_state.h"

/* The server's own evidence: it is a read-only replica with the group's history. */
bool reads_is_readable(const struct agent *a, const struct instance *in);

enum reads_port {
	READS_PORT_CLOSE,
	READS_PORT_KEEP, /* the node is isolated, or a new mha-dbd knows nothing yet: the deadline decides */
	READS_PORT_RENEW
};
enum reads_port reads_port(const struct agent *a, const struct instance *in);

/* Clients that came to read may still reach this host. The server must not be promoted until that has ended. */
bool reads_bar_promotion(const struct agent *a, const struct instance *in);

/* Holds or gives up the read-only VIPs. serving_until_ms: until when the server may have clients. After that time their
 * connections wait; 0: they are reset. */
void reads_work(struct agent *a, struct instance *in, int64_t serving_until_ms, struct agent_update *u);

void reads_vip_reply(struct instance *in, const struct agent_event *e);
void reads_fill_report(const struct agent *a, const struct instance *in, struct instance_report *r);

#endif
