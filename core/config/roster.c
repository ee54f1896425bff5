#include "core/config/roster.h"

#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_MODE     0644
#define TEXT_MAX      65536
#define PATH_OF(c, b) snprintf(b, sizeof(b), "%s/roster/nodes.json", (c)->state_dir)

/* --- reading --- */

static int take_text(const json_t *o, const char *key, char *dst, size_t cap, struct err *e)
{
	return object_copy(o, key, dst, cap, e) == ERR_OK ? ERR_OK : err_wrap(e, "member list");
}

static int take_port(const json_t *o, const char *key, uint16_t *ret, struct err *e)
{
	const json_t *v = json_object_get(o, key);
	json_int_t n = json_integer_value(v);

	if (!json_is_integer(v) || n < 1 || n > UINT16_MAX)
		return err_set(e, ERR_INVAL, "member list: \"%s\" is not a valid port", key);
	*ret = (uint16_t)n;
	return ERR_OK;
}

static int take_node(const json_t *o, struct roster_node *n, struct err *e)
{
	char role[12];
	unsigned char ip[16];

	TRY(take_text(o, "name", n->name, sizeof n->name, e));
	TRY(take_text(o, "address", n->address, sizeof n->address, e));
	TRY(take_text(o, "role", role, sizeof role, e));
	TRY(take_text(o, "failure_domain", n->failure_domain, sizeof n->failure_domain, e));
	TRY(take_text(o, "raft_id", n->raft_id, sizeof n->raft_id, e));
	TRY(take_port(o, "peer_port", &n->peer_port, e));
	TRY(take_port(o, "raft_port", &n->raft_port, e));
	TRY(take_port(o, "sql_port", &n->sql_port, e));
	n->role = node_role_of(role);
	n->is_removed = json_is_true(json_object_get(o, "removed"));

	if (!str_is_name(n->name))
		return err_set(e, ERR_INVAL, "member list: invalid node name \"%s\"", n->name);
	if (inet_pton(AF_INET, n->address, ip) != 1 && inet_pton(AF_INET6, n->address, ip) != 1)
		return err_set(e, ERR_INVAL, "member list: node \"%s\": \"%s\" is not a numeric address", n->name, n->address);
	if (choice_find(node_role_names, role) < 0)
		return err_set(e, ERR_INVAL, "member list: node \"%s\": role \"%s\" must be data or arbiter", n->name, role);
	if (n->failure_domain[0] != '\0' && !str_is_name(n->failure_domain))
		return err_set(e, ERR_INVAL, "member list: node \"%s\": invalid failure domain \"%s\"", n->name,
		               n->failure_domain);
	if (strspn(n->raft_id, "0123456789") != strlen(n->raft_id))
		return err_set(e, ERR_INVAL, "member list: node \"%s\": invalid store id \"%s\"", n->name, n->raft_id);
	return ERR_OK;
}

int roster_parse(const char *json, struct roster *ret, struct err *e)
{
	json_auto_t *o = json_loads(json, JSON_REJECT_DUPLICATES, NULL);
	const json_t *number = json_object_get(o, "number"), *list = json_object_get(o, "nodes");
	struct roster r = {.number = (uint64_t)json_integer_value(number)};

	if (!json_is_object(o))
		return err_set(e, ERR_INVAL, "member list: not a JSON object");
	TRY(take_text(o, "uuid", r.uuid, sizeof r.uuid, e));
	if (!json_is_integer(number) || json_integer_value(number) < 1)
		return err_set(e, ERR_INVAL, "member list: \"number\" must be a positive integer");
	if (!STR_COPY(r.readdressed, object_text(o, "readdressed")))
		return err_set(e, ERR_INVAL, "member list: \"readdressed\" is too long");
	if (!json_is_array(list) || json_array_size(list) > ROSTER_NODES_MAX)
		return err_set(e, ERR_INVAL, "member list: \"nodes\" must be a list of at most %d entries", ROSTER_NODES_MAX);
	for (; r.count < json_array_size(list); r.count++) {
		TRY(take_node(json_array_get(list, r.count), &r.nodes[r.count], e));
		for (unsigned j = 0; j < r.count; j++)
			if (strcmp(r.nodes[j].name, r.nodes[r.count].name) == 0)
				return err_set(e, ERR_INVAL, "member list: node \"%s\" is listed twice", r.nodes[j].name);
	}
	*ret = r;
	return ERR_OK;
}

/* --- writing --- */

char *roster_format(const struct roster *r)
{
	json_auto_t *o =
	        json_pack("{s:i,s:I,s:s,s:[]}", "version", 1, "number", (json_int_t)r->number, "uuid", r->uuid, "nodes");
	unsigned i;

	for (i = 0; i < r->count; i++) {
		const struct roster_node *n = &r->nodes[i];

		json_array_append_new(json_object_get(o, "nodes"),
		                      json_pack("{s:s,s:s,s:s,s:s,s:s,s:i,s:i,s:i,s:b}", "name", n->name, "address", n->address,
		                                "role", node_role_names[n->role], "failure_domain", n->failure_domain,
		                                "raft_id", n->raft_id, "peer_port", n->peer_port, "raft_port", n->raft_port,
		                                "sql_port", n->sql_port, "removed", n->is_removed));
	}
	if (r->readdressed[0] != '\0')
		json_object_set_new(o, "readdressed", json_string(r->readdressed));
	return json_dumps(o, JSON_COMPACT);
}

int roster_save(const struct config *c, const struct roster *r, struct err *e)
{
	char path[PATH_MAX];
	AUTO(free_local) char *text = roster_format(r);

	PATH_OF(c, path);
	return save_file(path, text, strlen(text), FILE_MODE, e);
}

int roster_load(const struct config *c, struct roster *ret, struct err *e)
{
	char path[PATH_MAX];

	PATH_OF(c, path);
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0 && errno == ENOENT)
		return err_set(e, ERR_NOTFOUND, "%s does not exist", path);
	if (fd < 0)
		return err_sys(e, errno, "cannot read %s", path);

	AUTO(free_local) char *text = mem_alloc(TEXT_MAX);
	int rc = read(fd, text, TEXT_MAX - 1) < 0 ? err_sys(e, errno, "cannot read %s", path) : roster_parse(text, ret, e);

	return rc == ERR_OK ? rc : err_wrap(e, "%s", path);
}

/* --- merging --- */

static void replace(char **field, const char *value)
{
	if (strcmp(*field, value) == 0)
		return;
	free(*field);
	*field = mem_strdup(value);
}

int roster_merge(const struct roster *r, struct config *c, struct err *e)
{
	unsigned i, added = 0;

	for (i = 0; i < r->count; i++)
		added += config_find_node(c, r->nodes[i].name) == NULL ? 1 : 0;
	if (c->nodes_count + added > CONFIG_NODES_MAX)
		return err_set(e, ERR_INVAL, "the cluster has more than %d nodes", CONFIG_NODES_MAX);
	for (i = 0; i < r->count; i++) {
		const struct roster_node *from = &r->nodes[i];
		struct config_node *to = (struct config_node *)(uintptr_t)config_find_node(c, from->name);

		if (to == NULL)
			to = config_add_node(c, from->name, from->address, from->role);
		if (strcmp(from->name, c->node) != 0) {
			replace(&to->address, from->address);
			to->peer_port = from->peer_port;
			to->raft_port = from->raft_port;
			to->sql_port = from->sql_port;
		}
		to->role = from->role;
		replace(&to->failure_domain, from->failure_domain);
		to->is_removed = from->is_removed;
	}
	return ERR_OK;
}

int roster_apply(struct config *c, struct err *e)
{
	AUTO(free_local) struct roster *r = mem_alloc(sizeof *r);
	int rc = roster_load(c, r, e);

	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	return roster_merge(r, c, e);
}
