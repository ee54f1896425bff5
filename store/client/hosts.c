/* The hosts that a handle knows: those that were named, and what the cluster says of itself from time to time, so that the
 * handle outlives all hosts that were there at its beginning. Hosts are only added; threads read the list without the lock. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/config/choice.h"
#include "store/client/internal.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define STORE_PORT  "5433"
#define FIRST_MS    1000 /* a program that asks one thing has ended by then */
#define EVERY_MS    30000
#define DOUBLINGS   7 /* of that, failure by failure: it costs the caller all of his patience */
#define PATIENCE_MS 500

static void add(struct mha *m, const struct host *h)
{
	unsigned i = 0, count = m->host_count;

	while (i < count && (strcmp(m->hosts[i].name, h->name) != 0 || strcmp(m->hosts[i].port, h->port) != 0))
		i++;
	if (i < count || count == HOSTS_MAX)
		return;
	m->hosts[count] = *h;
	m->host_count = count + 1; /* after the entry: whoever sees the number sees it */
}

/* --- those that are named --- */

/* "name", "name:port", "10.0.0.1:port", "[::1]:port", "::1". */
static int add_named(struct mha *m, const char *text, size_t len)
{
	struct host h = {.is_named = true};
	const char *end = text + len, *colon = memrchr(text, ':', len), *bracket = memrchr(text, ']', len);
	bool has_port = colon != NULL && (bracket != NULL ? colon > bracket : memchr(text, ':', len) == colon);
	const char *name_end = has_port ? colon : end;
	char port[16] = STORE_PORT;
	uint64_t number;

	if (m->host_count == HOSTS_MAX)
		return fail(MHA_EINVAL, "hosts: too many hosts (maximum %d)", HOSTS_MAX);
	if (text[0] == '[' && bracket != NULL) {
		text++;
		name_end = bracket;
	}
	if (has_port)
		snprintf(port, sizeof port, "%.*s", (int)(end - colon - 1), colon + 1);
	if (name_end <= text || (size_t)(name_end - text) >= sizeof h.name ||
	    str_to_u64(port, "port", 1, UINT16_MAX, &number, NULL) != 0)
		return fail(MHA_EINVAL, "hosts: invalid entry \"%.*s\": expected HOST or HOST:PORT", (int)len, end - len);
	snprintf(h.name, sizeof h.name, "%.*s", (int)(name_end - text), text);
	str_copy(h.port, sizeof h.port, port);
	if (m->options.group_port != NULL)
		str_copy(h.group_port, sizeof h.group_port, m->options.group_port);
	add(m, &h);
	return MHA_OK;
}

int hosts_read(struct mha *m)
{
	const char *p = m->options.hosts;
	int rc = MHA_OK;

	while (rc == MHA_OK && *p != '\0') {
		size_t len = strcspn(p, ", ");

		if (len > 0)
			rc = add_named(m, p, len);
		p += len;
		p += strspn(p, ", ");
	}
	if (rc == MHA_OK && m->host_count == 0)
		return fail(MHA_EINVAL, "hosts: no host found in \"%s\"", m->options.hosts);
	m->learn_ms = clock_now_ms() + FIRST_MS;
	return rc;
}

/* --- those that the cluster names --- */

/* Of this node's server in our group; 0: it has none, or is away. Another group's database may answer at the same port. */
static int group_port(const struct mha *m, const json_t *status, const char *node)
{
	const json_t *group = object_find(json_object_get(status, "groups"), "name", m->options.group);

	return (int)json_integer_value(json_object_get(object_find(json_object_get(group, "instances"), "node", node), "port"));
}

static void add_learnt(struct mha *m, const json_t *status, const json_t *node)
{
	const char *address = json_string_value(json_object_get(node, "address")),
	           *name = json_string_value(json_object_get(node, "name")),
	           *role = json_string_value(json_object_get(node, "role"));
	int port = (int)json_integer_value(json_object_get(node, "sql_port"));
	int db_port = m->options.group != NULL ? group_port(m, status, name) : 0;
	struct host h = {0};

	/* A store that listens for others names itself as it is for its own host. */
	if (address == NULL || strncmp(address, "127.", 4) == 0 || strcmp(address, "::1") == 0 || role == NULL ||
	    node_role_of(role) == NODE_ARBITER || port == 0 || (m->options.group != NULL && db_port == 0))
		return;
	str_copy(h.name, sizeof h.name, address);
	snprintf(h.port, sizeof h.port, "%hu", (unsigned short)port);
	snprintf(h.group_port, sizeof h.group_port, "%hu", (unsigned short)db_port);
	pthread_mutex_lock(&m->lock);
	add(m, &h);
	pthread_mutex_unlock(&m->lock);
}

/* Who has left may serve another cluster by now. */
static void forget_gone(struct mha *m, const json_t *nodes)
{
	for (unsigned i = 0; i < m->host_count; i++)
		m->hosts[i].is_gone = !m->hosts[i].is_named && object_find(nodes, "address", m->hosts[i].name) == NULL;
}

void hosts_refresh(struct mha *m)
{
	int64_t now_ms = clock_now_ms(), due_ms = m->learn_ms;
	const json_t *node, *nodes;
	json_t *status = NULL;
	size_t i;
	int rc;

	/* Whom the store refuses is the group's database's user only. */
	if (m->embedded != NULL || m->is_refused || now_ms < due_ms ||
	    !atomic_compare_exchange_strong(&m->learn_ms, &due_ms, now_ms + EVERY_MS))
		return;
	rc = status_once(m, now_ms + PATIENCE_MS, &status);
	m->learn_failures = rc == MHA_OK ? 0 : m->learn_failures + (m->learn_failures < DOUBLINGS);
	m->learn_ms = now_ms + ((int64_t)EVERY_MS << m->learn_failures);
	nodes = json_object_get(status, "nodes");
	json_array_foreach(nodes, i, node) add_learnt(m, status, node);
	if (json_array_size(nodes) > 0)
		forget_gone(m, nodes);
	json_decref(status);
}
