/* Who leads, who is the primary: read from the status that every node can ask for. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "store/client/embedded.h"
#include "store/client/supervise.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#define RETRY_MS 50

static int read_once(mha *m, int64_t deadline_ms, PGresult **ret)
{
	struct session *s = NULL;
	int rc = pool_take(m, TO_STORE, deadline_ms, &s);

	if (rc != MHA_OK)
		return rc;
	rc = session_do(s, "SHOW mha.status", deadline_ms, ret);
	pool_give(s);
	return rc;
}

int status_once(mha *m, int64_t deadline_ms, json_t **ret)
{
	PGresult *res = NULL;
	int rc = read_once(m, deadline_ms, &res);

	if (rc != MHA_OK)
		return rc;
	*ret = json_loads(PQgetvalue(res, 0, 0), 0, NULL);
	PQclear(res);
	return MHA_OK;
}

/* As the control process reports it for a cluster. */
static void add_store_health(mha *m, json_t *status)
{
	struct raft_status store = embedded_status(m->embedded);
	bool is_ok = strcmp(store.state, "ok") == 0;
	json_t *reasons = json_array();
	char *text = str_utf8(store.detail);

	if (!is_ok)
		json_array_append_new(reasons,
		                      json_pack("{s:s,s:s,s:s}", "code", "store_failed", "status", "degraded", "text", text));
	json_object_set_new(json_array_get(json_object_get(status, "nodes"), 0), "store_state", json_string(store.state));
	json_object_set_new(status, "store",
	                    json_pack("{s:{s:s,s:o}}", "health", "status", is_ok ? "ok" : "degraded", "reasons", reasons));
	free(text);
}

/* The store inside the application knows of no group; what is supervised beside it is one. Returned: free. */
static char *complete_embedded(mha *m, const char *status)
{
	json_t *o = json_loads(status, 0, NULL);
	char *text;

	add_store_health(m, o);
	if (m->supervisor != NULL)
		(void)json_array_append_new(json_object_get(o, "groups"),
		                            supervisor_group(m->supervisor, json_string_value(json_object_get(o, "leader"))));
	text = json_dumps(o, JSON_COMPACT);
	json_decref(o);
	return text;
}

int mha_status(mha *m, char **ret)
{
	int64_t deadline_ms = call_deadline(m);
	PGresult *res = NULL;
	int rc = call_begin(m);

	if (rc != MHA_OK)
		return rc;
	do
		rc = read_once(m, deadline_ms, &res);
	while (rc == MHA_EAMBIGUOUS && clock_now_ms() + RETRY_MS < deadline_ms && pause_for(m, RETRY_MS));
	rc = call_code(m, rc == MHA_EAMBIGUOUS ? MHA_EUNREACHABLE : rc);
	if (rc == MHA_OK)
		*ret = m->embedded != NULL ? complete_embedded(m, PQgetvalue(res, 0, 0)) : mem_strdup(PQgetvalue(res, 0, 0));
	call_end(m);
	PQclear(res);
	return rc;
}

/* --- endpoints --- */

static int read_status(mha *m, json_t **ret)
{
	char *text = NULL;
	int rc = mha_status(m, &text);

	if (rc != MHA_OK)
		return rc;
	*ret = json_loads(text, 0, NULL);
	mha_free(text);
	return json_is_object(*ret) ? MHA_OK : fail(MHA_ESYSTEM, "could not parse the cluster status");
}

/* Nodes may be listed by name. */
static int fill(const json_t *status, const char *node, int port, mha_endpoint *ret)
{
	const char *address =
	        json_string_value(json_object_get(object_find(json_object_get(status, "nodes"), "name", node), "address"));
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *found = NULL;
	mha_endpoint e = {.port = port};
	int rc;

	if (address == NULL)
		return fail(MHA_ENOLEADER, "the cluster status contains no address for node %s", node);
	rc = getaddrinfo(address, NULL, &hints, &found);
	if (rc == 0)
		rc = getnameinfo(found->ai_addr, found->ai_addrlen, e.address, sizeof e.address, NULL, 0, NI_NUMERICHOST);
	if (found != NULL)
		freeaddrinfo(found);
	if (rc != 0)
		return fail(MHA_EUNREACHABLE, "could not resolve address \"%s\" of node %s: %s", address, node,
		            gai_strerror(rc));
	str_copy(e.node, sizeof e.node, node);
	*ret = e;
	return MHA_OK;
}

int mha_leader(mha *m, mha_endpoint *ret)
{
	json_t *status = NULL;
	const char *leader;
	int rc = read_status(m, &status);

	if (rc == MHA_OK) {
		leader = json_string_value(json_object_get(status, "leader"));
		if (leader == NULL || !json_is_true(json_object_get(status, "quorum")))
			rc = fail(MHA_ENOLEADER, "the cluster currently has no leader");
		else
			rc = fill(status, leader,
			          (int)json_integer_value(
			                  json_object_get(object_find(json_object_get(status, "nodes"), "name", leader),
			                                  "sql_port")),
			          ret);
	}
	json_decref(status);
	return rc;
}

/* Its server takes writes: also while a switchover prepares. */
static bool is_serving(const json_t *group, const json_t *instance)
{
	const char *state = json_string_value(json_object_get(group, "state")),
	           *role = json_string_value(json_object_get(instance, "role"));

	return state != NULL && role != NULL && strcmp(role, "primary") == 0 &&
	       (strcmp(state, "steady") == 0 || strcmp(state, "checkpoint") == 0);
}

int mha_primary(mha *m, const char *name, mha_endpoint *ret)
{
	const json_t *group, *instance;
	json_t *status = NULL;
	const char *node;
	int rc = read_status(m, &status);

	if (rc != MHA_OK)
		return rc;
	group = object_find(json_object_get(status, "groups"), "name", name);
	node = json_string_value(json_object_get(group, "primary"));
	instance = object_find(json_object_get(group, "instances"), "node", node);
	if (group == NULL)
		rc = fail(MHA_ENOTFOUND, "group \"%s\" does not exist", name != NULL ? name : "");
	else if (!is_serving(group, instance))
		rc = fail(MHA_ENOLEADER, "group \"%s\" currently has no primary (state: %s)", name,
		          json_string_value(json_object_get(group, "state")));
	else
		rc = fill(status, node, (int)json_integer_value(json_object_get(instance, "port")), ret);
	json_decref(status);
	return rc;
}
