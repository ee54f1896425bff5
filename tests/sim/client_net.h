/* The network between clients and hosts, apart from the one between the nodes, and what the nodes report about it. */
#ifndef SIM_CLIENT_NET_H
#define SIM_CLIENT_NET_H

#include "tests/sim/world.h"

/* Call before the hosts boot. */
void client_net_start(struct world *w);

/* Clients' packets get to the host. */
bool client_net_reaches(const struct world *w, int node);

/* Clients do not get to the host, and either it has lost the carrier or two other hosts can tell. */
bool client_net_is_evidently_cut(const struct world *w, int node);

/* The nodes' probes have had time to notice the last change. */
bool client_net_is_observable(const struct world *w);

/* In half of the runs with a client network the leader has a VIP too: its address, else NULL. Static. */
const char *client_net_leader_vip(const struct world *w);

/* The leader's VIP follows the controller's lease. */
bool client_net_holds_leader_vip(const struct world *w, int node);

/* For the node's next heartbeat: fills and returns *ret, or returns NULL if it reports nothing. */
struct vip_reports *client_net_report(struct world *w, int node, struct vip_reports *ret);

#endif
