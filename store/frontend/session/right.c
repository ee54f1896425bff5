#include "store/frontend/session/right.h"

#include "core/base/try.h"
#include "core/sql/client_commit.h"
#include "core/sql/lease_terms.h"
#include "store/db/writer_log.h"
#include "store/dq/names.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/table_def.h"

#include <string.h>
#include <strings.h>

/* --- privileges on the database --- */

/* Whether a statement writes is what SQLite says after preparing it: WITH, RETURNING, triggers and views hide nothing from it.
 */
static enum right needed_right(const struct shadow_info *info)
{
	if (info->grant != nullptr || info->deletes_history)
		return RIGHT_ADMIN;
	if (info->is_readonly && info->slot == SLOT_ANY && (info->uses & USES_NEXTVAL) == 0)
		return RIGHT_READONLY;
	return RIGHT_READWRITE;
}

static bool has_right(const struct session *s, const struct shadow_info *info)
{
	return s->is_admin || info->is_local || s->right >= needed_right(info);
}

static int refuse_right(const struct session *s, enum right needed, struct sqlerr *e)
{
	sqlerr_set(e, "42501",
	           "permission denied: user \"%s\" has privilege %s on database \"%s\", but this statement requires %s",
	           s->user, right_name(s->right), s->db->name, right_name(needed));
	sqlerr_hint(e, "An administrator can GRANT %s ON DATABASE %s TO \"%s\".", right_name(needed), s->db->name, s->user);
	return ERR_SQL;
}

/* --- privileges on tables --- */

static int refuse_table(const struct session *s, const char *table, unsigned privileges, struct sqlerr *e)
{
	AUTO(buf_done) struct buf names = {}, grant = {};

	grant_put_names(&names, privileges, ", ");
	sqlerr_set(e, "42501", "permission denied for table %s: user \"%s\" lacks %s", table, s->user, names.data);
	quote_if_needed(&grant, table);
	buf_puts(&grant, " TO ");
	quote_if_needed(&grant, s->user);
	sqlerr_hint(e, "An administrator can GRANT %s ON %s.", names.data, grant.data);
	return ERR_SQL;
}

int right_refuse_reading(const struct session *s, const char *table, struct sqlerr *e)
{
	return refuse_table(s, table, PRIVILEGE_SELECT, e);
}

bool right_reads_all(const struct session *s)
{
	return s->is_admin || s->right >= RIGHT_READONLY;
}

static bool shows_latest_commit(const struct frontend *f, const struct database *db)
{
	return db->loaded_changes == db->schema_changes && db->loaded_leadership == node_leader(f->node)->change_count &&
	       !db->is_uncommitted;
}

bool right_may_read(const struct session *s, const char *table)
{
	const struct database *db = s->db;

	if (right_reads_all(s))
		return true;
	if (!role_has_current_privileges(s) && shows_latest_commit(s->f, db))
		return (needs_granted(db->shadow, table, s->role_id) & PRIVILEGE_SELECT) != 0;
	return (role_privileges_on(s, table) & PRIVILEGE_SELECT) != 0;
}

/* A transaction that reads an old snapshot does not keep what has been revoked since. */
static unsigned held_privileges(const struct session *s, const struct shadow_info *info, const struct need *need)
{
	unsigned held = grant_of(need->grants, s->role_id);

	if (exec_reads_snapshot(s) && info->schema != shadow_version(s->db->shadow))
		held &= needs_granted(s->db->shadow, need->table, s->role_id);
	return right_reads_all(s) ? held | PRIVILEGE_SELECT : held;
}

static bool is_change_log(const struct need *need)
{
	return strcmp(need->table, WRITER_LOG_TABLE) == 0;
}

/* A common table expression takes the place of the change log. It does not reach views, triggers and qualified names. */
static bool can_replace_change_log(const struct statement *st)
{
	if (!st->info.is_readonly || st->info.needs.has_view)
		return false;
	for (struct words w = words_start(st->sql, 0); words_seek(&w, ".");) {
		words_next(&w);

		json_auto_t *name = def_name(&w.t, false);
		if (strcasecmp(json_string_value(name), WRITER_LOG_TABLE) == 0)
			return false;
	}
	return true;
}

/* Any privilege on a table is enough for it. */
static bool is_open(const struct session *s, const struct statement *st, const struct need *need)
{
	if (s->table_privileges == 0)
		return false;
	if (st->info.needs.is_client_commit)
		return strcasecmp(need->table, CLIENT_COMMIT_TABLE) == 0;
	return is_change_log(need) && can_replace_change_log(st);
}

static int check_need(const struct session *s, const struct statement *st, const struct need *need, struct sqlerr *e)
{
	unsigned missing = need->privileges & ~held_privileges(s, &st->info, need);

	if (missing == 0 || (st->info.needs.takes_any && missing != need->privileges) || is_open(s, st, need))
		return ERR_OK;
	if (s->table_privileges == 0 && (s->right != RIGHT_NONE || need->grants == nullptr))
		return refuse_right(s, needed_right(&st->info), e);
	if (need->is_grantable)
		return refuse_table(s, need->table, missing, e);
	sqlerr_set(e, "42501", "permission denied for table %s: it requires a privilege on the database", need->table);
	if (strcmp(need->table, LEASE_TABLE) == 0)
		sqlerr_hint(e, "Any user can CALL mha_lease_list().");
	return ERR_SQL;
}

/* SELECT FOR UPDATE and SET CONSTRAINTS take the write slot, which stops all other writers. */
static bool may_take_slot(const struct session *s, const struct shadow_info *info)
{
	if (!info->is_readonly)
		return info->needs.count > 0 || info->needs.is_client_commit || (s->table_privileges & PRIVILEGE_WRITES) != 0;
	for (size_t i = 0; i < info->needs.count; i++)
		if ((held_privileges(s, info, &info->needs.items[i]) & PRIVILEGE_UPDATE) != 0)
			return true;
	return false;
}

static int check_tables(const struct session *s, const struct statement *st, struct sqlerr *e)
{
	const struct shadow_info *info = &st->info;

	if (info->needs.count == 0 && s->table_privileges == 0)
		return refuse_right(s, needed_right(info), e);
	for (size_t i = 0; i < info->needs.count; i++)
		TRY(check_need(s, st, &info->needs.items[i], e));
	if (info->slot == SLOT_ANY || may_take_slot(s, info))
		return ERR_OK;
	if (info->needs.count > 0 && s->table_privileges != 0)
		return refuse_table(s, info->needs.items[0].table, PRIVILEGE_UPDATE, e);
	return refuse_right(s, RIGHT_READWRITE, e);
}

static bool goes_by_tables(const struct session *s, const struct statement *st)
{
	return s->is_role && !s->db->is_system && st->info.needs.is_complete;
}

/* --- the checks --- */

int right_check(const struct session *s, const struct statement *st, struct sqlerr *e)
{
	const struct shadow_info *info = &st->info;

	if (info->is_secret && s->db->is_system && !s->is_control)
		return sqlerr_set(e, "42501",
		                  "permission denied: tables whose names begin with secret_ are reserved for the cluster");
	if (s->db->is_system && info->grant != nullptr)
		return sqlerr_set(e, "0A000", "the tables of the system database \"mha\" have no privileges of their own");
	if (s->db->is_system && !s->is_admin && !info->is_local && needed_right(info) != RIGHT_READONLY)
		return sqlerr_set(e, "25006", "permission denied: the system database \"mha\" is read-only");
	if (has_right(s, info))
		return ERR_OK;
	if (goes_by_tables(s, st))
		return check_tables(s, st, e);
	return refuse_right(s, needed_right(info), e);
}

bool right_may_be_outdated(const struct session *s, const struct statement *st)
{
	return !has_right(s, &st->info) && goes_by_tables(s, st) && schema_may_lag(s) && s->schema.tries == 0;
}

/* The rows of other tables stay, without their names: a watcher learns from them how far the log reaches. */
static void replace_change_log(struct session *s)
{
	struct words w = words_start(s->op.sql, 0);
	bool has_with = words_eat(&w, "WITH");
	struct buf *sql = &s->own_sql;

	buf_clear(sql);
	buf_puts(sql, has_with && words_eat(&w, "RECURSIVE") ? "WITH RECURSIVE " : "WITH ");
	buf_puts(sql, WRITER_LOG_TABLE " AS NOT MATERIALIZED (SELECT revision, iif(table_name COLLATE NOCASE IN (");
	needs_put_readable(sql, s->db->shadow, s->role_id);
	buf_puts(sql, "), table_name, NULL) AS table_name FROM main." WRITER_LOG_TABLE ")");
	buf_puts(sql, has_with ? ", " : " ");
	buf_puts(sql, w.t.at);
	s->op.sql = sql->data;
}

int right_restrict(struct session *s, struct sqlerr *e)
{
	const struct shadow_info *info = &s->op.in.st->info;
	const char *advanced = (info->uses & USES_NEXTVAL) != 0 ? s->counters.advanced.data : nullptr;

	if (has_right(s, info))
		return ERR_OK;
	for (const char *table = names_first(advanced); table != nullptr; table = names_next(table))
		if ((needs_granted(s->db->shadow, table, s->role_id) & PRIVILEGE_INSERT) == 0)
			return refuse_table(s, table, PRIVILEGE_INSERT, e);
	for (size_t i = 0; i < info->needs.count && !right_reads_all(s); i++)
		if (is_change_log(&info->needs.items[i]))
			replace_change_log(s);
	return ERR_OK;
}
