#include "core/config/config_conflicts.h"

#include "core/base/try.h"
#include "core/os/resolve.h"

#include <stdcountof.h>
#include <string.h>

#define DIR_MAX_BYTES 384 /* the drivers' limit */

static int check_vip(const struct config *c, unsigned index, struct err *e)
{
	const char *address = c->vips[index].address;

	if (!resolve_is_unicast(address))
		return err_set(e, ERR_INVAL, "vips: address: %s is not a valid host address", address);
	for (unsigned i = 0; i < c->nodes_count; i++)
		if (resolve_is_same(address, c->nodes[i].address))
			return err_set(e, ERR_INVAL,
			               "vips: address: %s is the address of node \"%s\": a VIP needs an unused address",
			               address, c->nodes[i].name);
	for (unsigned i = 0; i < index; i++)
		if (resolve_is_same(address, c->vips[i].address))
			return err_set(e, ERR_INVAL, "vips: address: %s is listed twice", address);
	return ERR_OK;
}

static int check_node(const struct config *c, unsigned index, struct err *e)
{
	const struct config_node *n = &c->nodes[index];

	if (!resolve_is_unicast(n->address))
		return err_set(e, ERR_INVAL,
		               "address: %s is not a valid host address: give the one at which other nodes reach \"%s\"",
		               n->address, n->name);
	for (const struct config_node *other = c->nodes; other < n; other++)
		if (!n->is_removed && !other->is_removed && resolve_is_same(n->address, other->address) &&
		    (n->peer_port == other->peer_port || n->raft_port == other->raft_port))
			return err_set(e, ERR_INVAL, "nodes: \"%s\" and \"%s\" have the same address, %s, and the same ports",
			               other->name, n->name, n->address);
	return ERR_OK;
}

int config_check_addresses(const struct config *c, struct err *e)
{
	for (unsigned i = 0; i < c->nodes_count; i++)
		TRY(check_node(c, i, e));
	for (unsigned i = 0; i < c->vips_count; i++)
		TRY(check_vip(c, i, e));
	return ERR_OK;
}

int config_check_owners(const struct config *c, struct err *e)
{
	for (unsigned i = 0; i < c->vips_count; i++) {
		const char *group = strchr(c->vips[i].owner, ':');

		if (group != NULL && config_find_instance(c, group + 1) == NULL)
			return err_set(e, ERR_INVAL,
			               "vips: owner: there is no instance of group \"%s\" for %s: correct the name, or add the "
			               "instance",
			               group + 1, c->vips[i].address);
	}
	return ERR_OK;
}

static bool uses_port(const struct config_instance *inst, unsigned port)
{
	const struct engine *engine = engine_of(inst->engine);

	return !engine->is_simulated && port >= inst->port && port < inst->port + engine->port_span;
}

static int check_ports(const struct config *c, struct err *e)
{
	static const char *const keys[] = {"peer", "raft", "sql"};
	const unsigned ports[] = {c->ports.peer, c->ports.raft, c->ports.sql};

	for (unsigned i = 0; i < (c->sql.auth == SQL_AUTH_OFF ? 2U : 3U); i++) {
		for (unsigned k = 0; k < i; k++)
			if (ports[k] == ports[i])
				return err_set(e, ERR_INVAL, "ports: %s and %s are both %u", keys[k], keys[i], ports[i]);
		for (unsigned k = 0; k < c->instances_count; k++)
			if (uses_port(&c->instances[k], ports[i]))
				return err_set(e, ERR_INVAL,
				               "ports: %s: port %u is also used by group \"%s\": change one of them", keys[i],
				               ports[i], c->instances[k].group);
	}
	for (const struct config_instance *a = c->instances; a < c->instances + c->instances_count; a++)
		for (const struct config_instance *b = c->instances; b < c->instances + c->instances_count; b++)
			if (a != b && uses_port(a, b->port))
				return err_set(e, ERR_INVAL, "instances: port: groups \"%s\" and \"%s\" both use port %u",
				               a->group, b->group, b->port);
	return ERR_OK;
}

/* Whether path is dir or lies below it. */
static bool contains(const char *dir, const char *path)
{
	size_t len = strlen(dir);

	while (len > 0 && dir[len - 1] == '/')
		len--;
	return strncmp(dir, path, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

/* A reinitialization replaces the whole data directory. */
static int check_data_dir(const struct config *c, const struct config_instance *inst, struct err *e)
{
	static const char *const keys[] = {"state_dir", "run_dir", "backup: dir"};
	const char *const dirs[] = {c->state_dir, c->run_dir, c->backup.dir};

	if (strlen(inst->data_dir) > DIR_MAX_BYTES || strlen(inst->bin_dir) > DIR_MAX_BYTES ||
	    strlen(c->state_dir) > DIR_MAX_BYTES)
		return err_set(e, ERR_INVAL, "state_dir, data_dir and bin_dir must not be longer than %d bytes", DIR_MAX_BYTES);
	for (size_t i = 0; i < countof(dirs); i++)
		if (contains(inst->data_dir, dirs[i]))
			return err_set(e, ERR_INVAL,
			               "instances: data_dir: \"%s\" contains %s: give the database a directory of its own",
			               inst->data_dir, keys[i]);
	for (const struct config_instance *other = c->instances; other < c->instances + c->instances_count; other++)
		if (other != inst && contains(inst->data_dir, other->data_dir))
			return err_set(e, ERR_INVAL,
			               "instances: data_dir: \"%s\" of group \"%s\" contains the data of group \"%s\"",
			               inst->data_dir, inst->group, other->group);
	return ERR_OK;
}

int config_check_conflicts(const struct config *c, struct err *e)
{
	TRY(config_check_addresses(c, e));
	TRY(check_ports(c, e));
	for (unsigned i = 0; i < c->instances_count; i++)
		TRY(check_data_dir(c, &c->instances[i], e));
	return ERR_OK;
}
