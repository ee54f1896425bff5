#include "core/api/routes/group_auth.h"

#include "core/base/clock.h"
#include "core/config/replication_auth.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"

#include <stdlib.h>
#include <string.h>

void group_auth_add_default(struct buf *b, const struct config_instance *inst)
{
	if (replication_auth_is_possible(this_node->config, inst->engine))
		policy_put(b, policy_name(inst->group, NULL, REPLICATION_AUTH_POLICY), "required");
}

static int check_applied(const struct group_record *g, struct err *e)
{
	const struct ctl *ctl = leader_view();
	size_t index = 0;

	while (ctl_group(ctl, index) != NULL && strcmp(ctl_group(ctl, index)->name, g->name) != 0)
		index++;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r;

		if ((g->instances & node_bit(node)) == 0)
			continue;
		r = ctl_instance(ctl, index, node);
		if (r == NULL || r->auth != AUTH_PREFERRED || !ctl_is_online(ctl, node, clock_now_ms()))
			return err_set(e, ERR_REFUSED,
			               "node %s has not applied replication_auth=preferred yet: see `mha-shell cluster status`",
			               node_name(node));
	}
	return ERR_OK;
}

int group_auth_check(const struct group_record *g, const char *name, struct err *e)
{
	enum replication_auth from = g->auth > AUTH_OFF ? (enum replication_auth)g->auth : AUTH_OFF;
	enum replication_auth to = replication_auth_parse(name);

	if (to == from)
		return ERR_OK;
	if (!engine_of(g->engine)->has_replication_auth)
		return err_set(e, ERR_REFUSED, "replication_auth is not supported with %s", g->engine);
	if (to > from && !replication_auth_is_possible(this_node->config, g->engine))
		return err_set(e, ERR_REFUSED,
		               "replication_auth needs certificates for the servers: use tls mode managed, or set tls: server");
	if (to == AUTH_PREFERRED)
		return ERR_OK;
	if (from != AUTH_PREFERRED)
		return err_set(e, ERR_REFUSED, "set replication_auth=preferred first, so that replication is not interrupted");
	return check_applied(g, e);
}
