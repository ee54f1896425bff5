/* Everything that will be written to a new host, decided before anything is changed. Functions that decide ask on a terminal
 * where there is a choice; otherwise their error names the flag to give. */
#ifndef SETUP_PLAN_H
#define SETUP_PLAN_H

#include "core/base/try.h"
#include "core/config/config_defaults.h"
#include "core/config/name.h"
#include "core/setup/options.h"
#include "core/setup/system/network.h"
#include "core/setup/system/packaged.h"

#include <jansson.h>

#define PLAN_USER         "mha"
#define PLAN_PACKAGED_MAX 16

struct plan {
	const struct setup_options *options;
	struct network network;
	char cluster[NAME_BYTES], node[NAME_BYTES], address[INET6_ADDRSTRLEN];
	enum node_role role;
	enum tls_mode tls_mode;
	enum client_tls sql_tls;
	struct config_ports ports;
	json_t *engines, *instances, *vips;          /* arrays of objects with the keys of node.yaml */
	json_t *permits;                             /* the lines of vip.allow, as keys */
	json_t *listen;                              /* the same for listen.allow; NULL: there is no such file */
	json_t *new_dirs;                            /* data directories that hold nothing yet, as keys */
	struct packaged packaged[PLAN_PACKAGED_MAX]; /* to be stopped and disabled */
	size_t packaged_count;
	json_t *survey; /* of the adopted database, which is the first instance; NULL: none */
};

/* Returned: plan_free. */
struct plan *plan_new(const struct setup_options *o);
void plan_free(struct plan *p);
DEFINE_RELEASE(struct plan *, plan_free)

/* This is root, the user mha exists, and no earlier node has left its state. */
[[nodiscard]] int plan_check_host(struct err *e);

/* Reads the value of a flag such as --cluster. */
[[nodiscard]] int plan_read_name(const char *flag, const char *text, char ret[NAME_BYTES], struct err *e);

/* Sets p->node. members, which may be NULL, lists the nodes whose names are taken. */
[[nodiscard]] int plan_choose_name(struct plan *p, const json_t *members, struct err *e);

/* Sets p->address: --address; else the one that reaches `member`; else the best one on the VIP's interface. member and vip may
 * be NULL. */
[[nodiscard]] int plan_choose_address(struct plan *p, const char *member, const char *vip, struct err *e);

/* Permits this VIP, and the other addresses of its subnet for later VIPs. *ret_net: that subnet, borrowed; NULL if the
 * interface has none that contains the VIP. */
[[nodiscard]] int plan_permit_vip(struct plan *p, const char *vip, const char **ret_net, struct err *e);

/* Permits the peers in this host's subnet, and the members outside it. */
void plan_permit_peers(struct plan *p, const json_t *members);

/* Permits this database port, and some above it for later groups. */
void plan_permit_port(struct plan *p, uint16_t port);

/* Makes sure that a port will be free. flag is the one that chooses another port; NULL: there is none. */
[[nodiscard]] int plan_claim_port(struct plan *p, uint16_t port, const char *flag, struct err *e);
[[nodiscard]] int plan_claim_node_ports(struct plan *p, struct err *e);

/* Adds a service to those that will be disabled. */
void plan_disable(struct plan *p, const struct packaged *service);

#endif
