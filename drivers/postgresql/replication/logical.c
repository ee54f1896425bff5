/* Logical slots of the group's document. A slot is made once, on the primary, in the epoch in which it entered the document,
 * and never again for the same entry: one that was made anew would begin later, and its consumer would miss in silence what was
 * written between. Replicas have copies (logical_copy.c). A change of the primary that finds none which can be trusted
 * (logical_ready.c) ends the slot, and its consumer must hear of that. */
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/document.h"
#include "drivers/common/epoch.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define MADE_FILE      "slots.logical" /* "NAME EPOCH": those that are here because of that entry of the document */
#define MADE_FILE_MAX  8192
#define QUERY_LIMIT_MS 2000
#define CREATE_MS      3000 /* it waits for the transactions that run; a later try may find none */

struct keeping {
	struct pg_slots wanted; /* by the document, logical ones */
	struct pg_slots made;   /* here, as remembered */
	struct pg_slots left;   /* what is to be remembered */
	PGresult *there;        /* what the server has: name, state of its WAL */
	struct pg_slots ready;  /* on a standby: those that a promotion may use */
	bool is_standby, is_delayed;
	uint64_t epoch; /* of a primary */
};

int pg_logical_read_made(const struct driver_ctx *ctx, struct pg_slots *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(driver_path(ctx, MADE_FILE, path), MADE_FILE_MAX, &text, e);

	ret->count = 0;
	if (rc != ERR_NOTFOUND)
		TRY(rc);
	for (const char *at = text.data != NULL ? text.data : ""; *at != '\0' && ret->count < PG_SLOTS_MAX;
	     at += strcspn(at, "\n") + 1) {
		struct pg_slot *s = &ret->slot[ret->count];

		ret->count += sscanf(at, "%63s %" SCNu64, s->name, &s->epoch) == 2;
	}
	return ERR_OK;
}

int pg_logical_write_made(const struct driver_ctx *ctx, const struct pg_slots *made, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	for (unsigned i = 0; i < made->count; i++)
		buf_printf(&text, "%s %" PRIu64 "\n", made->slot[i].name, made->slot[i].epoch);
	return file_update(driver_path(ctx, MADE_FILE, path), text.data != NULL ? text.data : "", NULL, e);
}

static int create(struct driver_ctx *ctx, const struct pg_slot *s, struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	char sql[256];

	if (pg_connect_database(ctx, s->database, QUERY_LIMIT_MS, &conn, e) != ERR_OK)
		return err_wrap(e, "slot \"%s\"", s->name);
	/* The server's own limit: a session that is only left behind would go on and make it later. */
	snprintf(sql, sizeof sql, "SET statement_timeout = %d; SELECT pg_create_logical_replication_slot('%s', '%s')",
	         CREATE_MS, s->name, s->plugin);
	int rc = pg_run(conn, sql, 2 * CREATE_MS, NULL, e);
	if (rc == ERR_SQL && strstr(e->text, "statement timeout") != NULL)
		return err_set(e, ERR_SQL, "slot \"%s\" is waiting for open transactions to finish", s->name);
	if (rc != ERR_OK)
		return err_wrap(e, "slot \"%s\"", s->name);
	return ERR_OK;
}

/* Only what is ours: of a document that is over, or not to be trusted since the last promotion (pg_logical_judge). It holds
 * WAL. */
static int drop_stale(struct driver_ctx *ctx, const struct keeping *k, struct err *e)
{
	char sql[160];

	for (int i = 0; i < PQntuples(k->there); i++) {
		const struct pg_slot *made = pg_slots_find(&k->made, PQgetvalue(k->there, i, 0)),
		                     *wanted = made != NULL ? pg_slots_find(&k->wanted, made->name) : NULL;

		if (made == NULL || (wanted != NULL && wanted->epoch == made->epoch))
			continue;
		snprintf(sql, sizeof sql, "SELECT pg_drop_replication_slot('%s')", made->name);
		TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, NULL, e));
	}
	return ERR_OK;
}

/* Is it there, and not stale? *ret_has_wal: nothing that it needs is gone. */
static bool is_there(const struct keeping *k, const struct pg_slot *s, bool *ret_has_wal)
{
	const struct pg_slot *made = pg_slots_find(&k->made, s->name);
	int i = 0;

	while (i < PQntuples(k->there) && strcmp(PQgetvalue(k->there, i, 0), s->name) != 0)
		i++;
	*ret_has_wal = i < PQntuples(k->there) && strcmp(PQgetvalue(k->there, i, 1), "lost") != 0;
	return i < PQntuples(k->there) && (made == NULL || made->epoch == s->epoch);
}

static void tell(struct dbd_report *ret, const char *slot, const char *what, bool is_restart_due)
{
	snprintf(ret->config_text, sizeof ret->config_text, "logical slot %.40s%s", slot, what);
	ret->is_restart_pending = is_restart_due;
}

/* Nothing is made on a standby: it takes over what it lacks when it starts. */
static void check_copy(const struct keeping *k, const struct pg_slot *s, bool is_here, struct dbd_report *ret)
{
	if (!is_here)
		tell(ret, s->name, ", which is not on this replica yet", true);
	else if (pg_slots_find(&k->ready, s->name) == NULL)
		tell(ret, s->name, " is not ready for a failover to this replica yet", false);
}

static int keep_one(struct driver_ctx *ctx, const struct pg_slot *s, struct keeping *k, struct dbd_report *ret, struct err *e)
{
	const struct pg_slot *made = pg_slots_find(&k->made, s->name);
	bool was_made = made != NULL && made->epoch == s->epoch, has_wal, is_here = is_there(k, s, &has_wal);

	if (k->is_standby && !k->is_delayed) {
		check_copy(k, s, is_here && has_wal, ret);
	} else if (!k->is_standby && !is_here && !was_made && s->epoch == k->epoch) {
		TRY(create(ctx, s, e));
		is_here = true;
	} else if (!k->is_standby && !(is_here && has_wal)) {
		tell(ret, s->name,
		     " is lost, with any unread changes: resynchronize its consumer, then remove and re-add the slot", false);
	}
	if (is_here || was_made)
		k->left.slot[k->left.count++] = *s;
	return ERR_OK;
}

int pg_logical_keep(struct driver_ctx *ctx, bool is_standby, struct dbd_report *ret, struct err *e)
{
	static const char sql[] = "SELECT slot_name, coalesce(wal_status, '') FROM pg_replication_slots WHERE slot_type = "
	                          "'logical' AND NOT temporary";
	AUTO(PQclear_local) PGresult *there = nullptr;
	char path[DRIVER_PATH_SIZE];
	struct keeping k = {.is_standby = is_standby};
	struct epochs epochs = {0};
	AUTO(buf_done) struct buf text = {};

	TRY(document_read(ctx, "current", &text, e));
	TRY(epoch_read(driver_path(ctx, "epoch", path), &epochs, e));
	TRY(pg_logical_read_made(ctx, &k.made, e));
	if (text.len == 0)
		return ERR_OK;
	pg_logical_want(text.data, &k.wanted);
	if (k.wanted.count == 0 && k.made.count == 0)
		return ERR_OK;
	k.epoch = epochs.promoted;
	k.is_delayed = group_conf_is_delayed(ctx, text.data);
	TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, &there, e));
	k.there = there;
	TRY(drop_stale(ctx, &k, e));
	if (is_standby)
		TRY(pg_logical_read_ready(ctx, &k.ready, e));
	for (unsigned i = 0; i < k.wanted.count; i++)
		TRY(keep_one(ctx, &k.wanted.slot[i], &k, ret, e));
	return pg_logical_write_made(ctx, &k.left, e);
}

static int try_one(struct driver_ctx *ctx, const struct pg_slot *s, struct err *e)
{
	char missing[80] = "";
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql,
	           "SELECT CASE WHEN current_setting('wal_level') <> 'logical' THEN 'wal_level' WHEN pg_stat_file(setting || "
	           "'/%s.so', true) IS NULL THEN 'plugin' WHEN NOT EXISTS (SELECT FROM pg_database WHERE datallowconn AND "
	           "datname = '",
	           s->plugin);
	for (const char *p = s->database; *p != '\0'; p++)
		buf_printf(&sql, "%s%c", *p == '\'' ? "'" : "", *p);
	buf_puts(&sql, "') THEN 'database' ELSE '' END FROM pg_config WHERE name = 'PKGLIBDIR'");
	TRY(pg_query_text(ctx, sql.data, missing, sizeof missing, e));
	if (missing[0] == '\0')
		return ERR_OK;
	if (strcmp(missing, "wal_level") == 0)
		return err_set(e, ERR_REFUSED, "logical slot \"%s\": set wal_level=logical and restart the group first",
		               s->name);
	return err_set(e, ERR_REFUSED, "logical slot \"%s\": %s \"%s\" does not exist", s->name, missing,
	               strcmp(missing, "plugin") == 0 ? s->plugin : s->database);
}

static bool stays_logical(const struct driver_ctx *ctx, const char *document)
{
	AUTO(buf_done) struct buf own = {};

	if (strstr(document, " set wal_level = 'logical'\n") != NULL)
		return true;
	if (strstr(document, " set wal_level = ") == NULL)
		pg_conf_add_user(&own, ctx);
	pg_conf_add_auto(&own, ctx);
	return pg_conf_is(&own, "wal_level", "logical");
}

int pg_logical_try(struct driver_ctx *ctx, const char *text, struct err *e)
{
	struct pg_slots wanted;
	char slot[PG_SLOT_SIZE] = "";

	pg_logical_want(text, &wanted);
	for (unsigned i = 0; i < wanted.count; i++)
		TRY(try_one(ctx, &wanted.slot[i], e));
	if (stays_logical(ctx, text))
		return ERR_OK;
	/* Before version 19, no server starts with such a slot and less than wal_level=logical. The group's own slots always
	 * need that level: without it, their copies become invalid whenever the primary has no logical slot. */
	if (bin_dir_data_major(ctx->inst->data_dir) < 19)
		TRY(pg_query_text(ctx,
		                  "SELECT coalesce(min(slot_name), '') FROM pg_replication_slots WHERE slot_type = 'logical'",
		                  slot, sizeof slot, e));
	if (slot[0] != '\0' || wanted.count > 0)
		return err_set(e, ERR_REFUSED, "logical slots require wal_level=logical: drop \"%s\" first",
		               slot[0] != '\0' ? slot : wanted.slot[0].name);
	return ERR_OK;
}
