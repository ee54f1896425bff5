#include "core/trust/dates.h"

#include "core/base/clock.h"
#include "core/crypto/pki.h"
#include "core/crypto/trust_files.h"
#include "core/crypto/trust_watch.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/records/records.h"
#include "core/trust/trust.h"

#include <stdio.h>

#define WARN_S    (30LL * 86400)
#define FILES_MS  5000
#define ADMINS_MS 300000
#define EVENT_MS  (24LL * 3600 * 1000)
#define READ_MS   3000

struct expiry {
	int64_t at_s; /* 0: nothing expires */
	char what[112];
	int64_t next_look_ms;
};

static struct expiry first_file, first_admin;
static int64_t next_event_ms;
static unsigned files_seen;

static void look_at_file(const char *setting, const char *path)
{
	char *pem = NULL;
	int64_t at_s;

	if (path == NULL)
		return;
	if (trust_read_file(path, &pem, NULL) != ERR_OK) {
		files_seen = 0;
		return;
	}
	at_s = pki_expiry_s(pem);
	mem_free_secret(pem);
	if (at_s == 0 || (first_file.at_s != 0 && first_file.at_s <= at_s))
		return;
	first_file.at_s = at_s;
	snprintf(first_file.what, sizeof first_file.what, "node %s (%s)", this_node->config->node, setting);
}

static void admins_cb(void *arg, const struct store_answer *got)
{
	(void)arg;
	if (got->outcome != STORE_DONE)
		return;
	first_admin.at_s = 0;
	if (!store_has_row(got))
		return;
	first_admin.at_s = records_number(got->res, 0, 1) / 1000;
	snprintf(first_admin.what, sizeof first_admin.what, "administrator %s", PQgetvalue(got->res, 0, 0));
}

static void look(int64_t now_ms)
{
	const struct config *c = this_node->config;

	if (now_ms >= first_file.next_look_ms && trust_watch_has_changed(&files_seen)) {
		first_file = (struct expiry){.next_look_ms = now_ms + FILES_MS};
		look_at_file("tls.cert", c->tls.cert);
		look_at_file("tls.ca", c->tls.ca);
		look_at_file("tls.server", c->tls.server);
		look_at_file("sql.cert", c->sql.cert);
	}
	if (!node_is_controller() || !trust_is_managed()) {
		first_admin = (struct expiry){0};
	} else if (now_ms >= first_admin.next_look_ms) {
		first_admin.next_look_ms = now_ms + ADMINS_MS;
		records_look("SELECT name, max(not_after) FROM certificate WHERE kind = 'admin' AND revoked_at = 0 GROUP BY "
		             "name ORDER BY 2 LIMIT 1",
		             READ_MS, admins_cb, NULL);
	}
}

void dates_admins_changed(void)
{
	first_admin.next_look_ms = 0;
}

static bool warn(const struct expiry *x, int64_t now_s, struct hb_extra *own)
{
	char day[32];

	if (x->at_s == 0 || x->at_s - now_s > WARN_S)
		return false;
	snprintf(own->expiring, sizeof own->expiring, "the certificate of %s %s on %.10s: replace it", x->what,
	         x->at_s > now_s ? "expires" : "expired", clock_format_wall(x->at_s * 1000, day));
	return true;
}

void dates_tick(void)
{
	int64_t now_ms = clock_now_ms(), now_s = clock_wall_ms() / 1000;
	struct hb_extra *own = heartbeats_own();

	look(now_ms);
	own->clock_s = now_s > 0 ? (uint64_t)now_s : 1;
	own->expiring[0] = '\0';
	if (!warn(&first_file, now_s, own)) {
		(void)warn(&first_admin, now_s, own);
	} else if (now_ms >= next_event_ms && (node_is_controller() || heartbeats_controller() != NODE_NONE)) {
		next_event_ms = now_ms + EVENT_MS;
		notes_say(own->expiring, true);
	}
}
