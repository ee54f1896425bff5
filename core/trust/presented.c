#include "core/trust/presented.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/records.h"
#include "core/trust/trust.h"

#include <string.h>

#define WRITE_MS     5000
#define RETRY_MS     5000
#define KEEP_EXPIRED 8 /* rows for each name, because the clock may be wrong */
#define ADMINS_MAX   32

struct certificate {
	enum pki_kind kind;
	char name[NAME_SIZE], serial[SERIAL_SIZE];
	int64_t not_after_s;
	bool needs_row;
	node_set reported_to;
};

static struct {
	/* A link outlasts a renewal, so nodes also report what they use now. */
	struct certificate linked[MAX_NODES], nodes[MAX_NODES], servers[MAX_NODES];
	struct certificate admins[ADMINS_MAX]; /* the most recent ones */
	unsigned admins_count;
	int64_t retry_ms;
} presented;

static bool is_enabled(void)
{
	return this_node->config->tls.mode == TLS_FILES;
}

static void note(struct certificate *c, enum pki_kind kind, const char *name, const char *serial, int64_t not_after_s)
{
	struct certificate seen = {.kind = kind, .not_after_s = not_after_s, .needs_row = true};

	STR_COPY(seen.name, name);
	if (serial_parse(serial, seen.serial) && strcmp(seen.serial, c->serial) != 0)
		*c = seen;
}

static void put_row(struct buf *sql, const struct certificate *c)
{
	sql_add(sql,
	        "DELETE FROM certificate WHERE serial IN (SELECT serial FROM certificate WHERE kind = ? AND name = ? AND "
	        "revoked_at = 0 AND not_after < ? ORDER BY not_after DESC LIMIT 100 OFFSET ?);",
	        pki_kind_name(c->kind), c->name, clock_wall_ms(), KEEP_EXPIRED);
	sql_add(sql,
	        "INSERT OR IGNORE INTO certificate (serial, kind, name, issued_at, not_after) VALUES (?, ?, ?, ?, ? * 1000);",
	        c->serial, pki_kind_name(c->kind), c->name, clock_wall_ms(), c->not_after_s);
}

static void recorded_cb(void *arg, const struct store_answer *got)
{
	struct certificate *c = arg;

	if (got->outcome == STORE_DONE)
		return;
	c->needs_row = true;
	presented.retry_ms = clock_now_ms() + RETRY_MS;
}

static void record(struct certificate *c)
{
	struct buf sql = {0};

	if (!c->needs_row || !node_is_controller() || clock_now_ms() < presented.retry_ms)
		return;
	c->needs_row = false;
	put_row(&sql, c);
	records_look(sql.data, WRITE_MS, recorded_cb, c);
	buf_done(&sql);
}

/* To every peer, because any of them may be the leader when this node is lost. */
static void report(struct certificate *c, const struct pki_info *own, enum pki_kind kind)
{
	if (own == NULL)
		return;
	note(c, kind, this_node->config->node, own->serial, own->not_after_s);
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if (!link_is_up(this_node->hub, node_name(node))) {
			c->reported_to &= ~node_bit(node);
		} else if ((c->reported_to & node_bit(node)) == 0) {
			c->reported_to |= node_bit(node);
			outbox_send_object(node, json_pack("{s:s,s:s,s:s,s:I}", "t", "cert-in-use", "kind", pki_kind_name(kind),
			                                   "serial", c->serial, "not_after", (json_int_t)c->not_after_s));
		}
	}
}

void presented_tick(void)
{
	if (!is_enabled() || !this_node->member.is_member)
		return;
	report(&presented.nodes[this_node->self], trust_own(), PKI_NODE);
	report(&presented.servers[this_node->self], trust_server(), PKI_SERVER);
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct credential *peer = link_credential(this_node->hub, node_name(node));

		if (peer != NULL)
			note(&presented.linked[node], PKI_NODE, node_name(node), peer->serial, peer->not_after_s);
		record(&presented.linked[node]);
		record(&presented.nodes[node]);
		record(&presented.servers[node]);
	}
	for (unsigned i = 0; i < ADMINS_MAX; i++)
		record(&presented.admins[i]);
}

void presented_frame(int node, const char *, const json_t *o)
{
	const char *serial = object_text(o, "serial");

	if (strcmp(object_text(o, "kind"), pki_kind_name(PKI_SERVER)) == 0)
		note(&presented.servers[node], PKI_SERVER, node_name(node), serial, object_number(o, "not_after"));
	else
		note(&presented.nodes[node], PKI_NODE, node_name(node), serial, object_number(o, "not_after"));
}

bool presented_is_missing(int node)
{
	return is_enabled() && presented.nodes[node].serial[0] == '\0';
}

void presented_by_admin(const char *name, const struct credential *credential)
{
	if (!is_enabled())
		return;
	for (unsigned i = 0; i < ADMINS_MAX; i++)
		if (serial_compare(presented.admins[i].serial, credential->serial) == 0)
			return;
	note(&presented.admins[presented.admins_count++ % ADMINS_MAX], PKI_ADMIN, name, credential->serial,
	     credential->not_after_s);
}

void presented_put_join(struct buf *sql, const char *name, const char *serial, int64_t not_after_s)
{
	struct certificate c = {0};

	note(&c, PKI_NODE, name, serial, not_after_s);
	/* The host may have returned with the certificate that it had. */
	if (!is_enabled() || !c.needs_row)
		return;
	/* A new CA may repeat the serials of the old one, and a revocation must not hit another member. */
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct certificate *used = &presented.nodes[node];

		if (!this_node->config->nodes[node].is_removed)
			sql_add(sql, "UPDATE certificate SET name = ?, not_after = ? * 1000 WHERE serial = ? AND name = ?;",
			        used->name, used->not_after_s, used->serial, name);
	}
	sql_add(sql,
	        "UPDATE certificate SET revoked_at = ? WHERE kind = 'node' AND name = ? AND serial <> ? AND revoked_at = 0;",
	        clock_wall_ms(), name, c.serial);
	put_row(sql, &c);
}
