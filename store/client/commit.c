/* The end of a transaction, and what became of one whose answer was lost.
 *
 * On the store each transaction writes a row with a key of its own. Whoever wants to know later writes the same key himself:
 * either the transaction was applied, and its row is there, or its key is taken, and it can never be applied. PostgreSQL
 * remembers what became of a transaction by its number; after a change of the primary that holds as far as the new one had
 * received the old one's log. */
#include "core/base/clock.h"
#include "core/base/random.h"
#include "core/base/str.h"
#include "core/sql/client_commit.h"
#include "store/client/internal.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define AGAIN_MS 50

/* The statements on client_commit are SQLite's, whatever the session speaks. A table that the postgresql dialect had created
 * would be closed to the sessions of the other one. */
#define DIALECT_SQL "SET LOCAL mha.dialect = 'sqlite'"

/* A number, which no session's settings can word differently. */
#define SERVER_SQL "(extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint"

/* Names the transaction, and the place in the log by which all that it wrote was written. One that has written no row gets a
 * name too: it may be about to notify somebody. */
#define NAME_SQL                                                                                                               \
	"SELECT pg_current_xact_id_if_assigned() IS NOT NULL, pg_current_xact_id(), pg_current_wal_insert_lsn(), " SERVER_SQL  \
	", substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)"

/* The same server, still running, knows. What wrote no row has left nothing on another one, or on the same after a restart.
 * One that started on the same timeline without recovery was shut down cleanly, and knows too.
 * Another one knows as far as it had replayed when it was promoted, if it left the very timeline that the transaction was on;
 * behind more than one promotion nobody can say where the first was. mha-dbd tells the server which one it left, a moment
 * after its promotion. */
#define FATE_SQL                                                                                                               \
	"SELECT CASE WHEN " SERVER_SQL " = $4::bigint AND now.timeline = $5 THEN pg_xact_status($2::xid8) "                    \
	"WHEN NOT $1::bool THEN 'aborted' "                                                                                    \
	"WHEN now.timeline = $5 AND pg_last_wal_replay_lsn() IS NULL THEN pg_xact_status($2::xid8) "                           \
	"WHEN now.parent = '' THEN 'in progress' "                                                                             \
	"WHEN now.parent <> $5 OR pg_last_wal_replay_lsn() IS NULL THEN 'unknown' "                                            \
	"WHEN pg_last_wal_replay_lsn() <= $3::pg_lsn THEN 'aborted' ELSE pg_xact_status($2::xid8) END "                        \
	"FROM (SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8) AS timeline, "                                       \
	"coalesce(current_setting('mha.parent', true), '') AS parent) now"
#define NAME_FIELDS 5

struct proof {
	char key[40];                 /* store */
	char fields[NAME_FIELDS][64]; /* PostgreSQL: the answer to NAME_SQL */
};

static void make_key(char *buf, size_t size)
{
	char random[33];

	random_hex(16, random);
	str_copy(buf, size, random);
}

int commit_prepare(struct mha *m)
{
	static const mha_statement statements[] = {{DIALECT_SQL, NULL, 0},
	                                           {CLIENT_COMMIT_CREATE, NULL, 0},
	                                           {CLIENT_COMMIT_TIDY, NULL, 0}};
	int rc;

	if (!m->options.is_certain || m->options.group != NULL || m->began_leaderless)
		return MHA_OK;
	m->options.is_certain = false; /* for this transaction */
	rc = mha_batch(m, statements, countof(statements));
	m->options.is_certain = true;
	return rc == MHA_OK ? rc : fail_wrap(rc, "could not create table client_commit, which commit=certain requires");
}

/* --- asking later --- */

static int judge(const char *fate)
{
	if (strcmp(fate, "committed") == 0 || strcmp(fate, "1") == 0)
		return MHA_OK;
	if (strcmp(fate, "aborted") == 0 || strcmp(fate, "0") == 0)
		return fail_sql(MHA_ECONFLICT, "40001", "connection lost during commit; the transaction was not applied");
	return fail_sql(MHA_EAMBIGUOUS, "08007", "connection lost during commit; the outcome could not be determined");
}

static int ask_store(struct session *s, const struct proof *p, int64_t deadline_ms, PGresult **ret)
{
	const mha_value key = mha_text(p->key);
	const mha_statement bar = {CLIENT_COMMIT_BAR, &key, 1}, look = {CLIENT_COMMIT_LOOK, &key, 1};
	const struct run first = {&bar, 1, 0, deadline_ms, false}, second = {&look, 1, 0, deadline_ms, false};
	int rc = session_do(s, "SET mha.dialect = 'sqlite'", deadline_ms, NULL);

	if (rc == MHA_OK)
		rc = session_run(s, &first, NULL, NULL);
	return rc == MHA_OK ? session_run(s, &second, ret, NULL) : rc;
}

static int ask_server(struct session *s, const struct proof *p, int64_t deadline_ms, PGresult **ret)
{
	mha_value values[NAME_FIELDS];
	const mha_statement statement = {FATE_SQL, values, NAME_FIELDS};
	const struct run r = {&statement, 1, 0, deadline_ms, false};

	for (int i = 0; i < NAME_FIELDS; i++)
		values[i] = mha_text(p->fields[i]);
	return session_run(s, &r, ret, NULL);
}

/* A session of its own: the pool may be waiting for us. */
static int ask_once(struct mha *m, const struct proof *p, int64_t deadline_ms, bool *ret_again)
{
	const char *fate = "unknown";
	struct session *s = NULL;
	PGresult *res = NULL;
	int rc = session_open(m, target_of(m), deadline_ms, &s);

	*ret_again = false;
	if (rc != MHA_OK)
		return judge("unknown");
	rc = m->options.group != NULL ? ask_server(s, p, deadline_ms, &res) : ask_store(s, p, deadline_ms, &res);
	session_free(s);
	if (rc == MHA_OK && PQntuples(res) == 1)
		fate = PQgetvalue(res, 0, 0);
	*ret_again = (rc != MHA_OK && rc != MHA_ESQL) || strcmp(fate, "in progress") == 0;
	rc = judge(fate);
	PQclear(res);
	return rc;
}

static int find_out(struct mha *m, const struct proof *p, int64_t deadline_ms)
{
	int64_t limit = clock_now_ms() + m->options.timeout_ms; /* the call's own time may be over: that is why we ask */
	bool is_again;
	int rc;

	if (limit < deadline_ms)
		limit = deadline_ms;
	do
		rc = ask_once(m, p, limit, &is_again);
	while (is_again && clock_now_ms() + AGAIN_MS < limit && pause_for(m, AGAIN_MS));
	return rc;
}

/* --- committing --- */

struct list {
	mha_statement *items;
	int count;
};

static void add(struct list *l, const char *sql, const mha_value *values, int count)
{
	l->items[l->count++] = (mha_statement){sql, values, count};
}

/* The user's statements begin at *ret_first. keys: this transaction's and the last one's. */
static struct list make_list(const struct session *s, const struct run *r, bool has_begun, const mha_value keys[2],
                             int *ret_first)
{
	bool has_key = s->mha->options.is_certain && s->mha->options.group == NULL;
	struct list l = {mem_alloc(((size_t)r->count + 7) * sizeof *l.items), 0};

	if (!has_begun)
		add(&l, "BEGIN", NULL, 0);
	*ret_first = l.count;
	for (int i = 0; i < r->count; i++)
		l.items[l.count++] = r->statements[i];
	if (has_key) {
		add(&l, DIALECT_SQL, NULL, 0);
		if (s->mha->began_leaderless)
			add(&l, CLIENT_COMMIT_CREATE, NULL, 0);
		add(&l, CLIENT_COMMIT_APPLY, &keys[0], 1);
	}
	if (has_key && s->last_key[0] != '\0')
		add(&l, CLIENT_COMMIT_FORGET, &keys[1], 1);
	if (has_key) /* the dialect words the error of a deferred constraint */
		add(&l, "SET LOCAL mha.dialect = DEFAULT", NULL, 0);
	return l;
}

static void roll_back(struct session *s, int64_t deadline_ms)
{
	char text[1024], sqlstate[6];

	if (s->is_broken || PQtransactionStatus(s->pg) == PQTRANS_IDLE)
		return;
	str_copy(text, sizeof text, mha_errmsg());
	str_copy(sqlstate, sizeof sqlstate, mha_sqlstate());
	if (session_do(s, "ROLLBACK", deadline_ms, NULL) != MHA_OK)
		s->is_broken = true;
	(void)fail_sql(MHA_OK, sqlstate, "%s", text); /* the reason stands */
}

static int read_name(struct session *s, int64_t deadline_ms, struct proof *p)
{
	PGresult *res = NULL;
	int rc = session_do(s, NAME_SQL, deadline_ms, &res);

	if (rc != MHA_OK)
		return rc;
	for (int i = 0; i < NAME_FIELDS; i++)
		str_copy(p->fields[i], sizeof p->fields[i], PQgetvalue(res, 0, i));
	PQclear(res);
	return MHA_OK;
}

/* Before COMMIT was sent a lost connection means that nothing was applied. */
static int before_commit(int rc)
{
	return rc == MHA_EAMBIGUOUS ? fail_sql(MHA_ECONFLICT, "40001", "%s; the transaction was rolled back", mha_errmsg())
	                            : rc;
}

/* PostgreSQL must be asked for the transaction's name before its end: one more round trip. */
static int commit_group(struct session *s, struct list *l, const struct run *r, struct proof *p, PGresult **ret,
                        int *ret_failed)
{
	bool is_certain = s->mha->options.is_certain;
	struct run all = {l->items, l->count, r->keep, r->deadline_ms, r->is_for_result};
	int rc = l->count > 0 ? before_commit(session_run(s, &all, ret, ret_failed)) : MHA_OK;

	if (rc == MHA_OK && is_certain)
		rc = before_commit(read_name(s, r->deadline_ms, p));
	if (rc == MHA_OK)
		rc = session_do(s, "COMMIT", r->deadline_ms, NULL);
	return rc == MHA_EAMBIGUOUS && is_certain ? find_out(s->mha, p, r->deadline_ms) : rc;
}

static int commit_store(struct session *s, struct list *l, const struct run *r, struct proof *p, PGresult **ret,
                        int *ret_failed)
{
	struct run all = {l->items, l->count + 1, r->keep, r->deadline_ms, r->is_for_result};
	bool is_certain = s->mha->options.is_certain;
	int rc;

	add(l, "COMMIT", NULL, 0);
	rc = session_run(s, &all, ret, ret_failed);
	if (rc == MHA_OK && is_certain) {
		str_copy(s->last_key, sizeof s->last_key, p->key);
		s->mha->began_leaderless = false;
	}
	return rc == MHA_EAMBIGUOUS && is_certain ? find_out(s->mha, p, r->deadline_ms) : rc;
}

int commit_run(struct session *s, const struct run *r, bool has_begun, PGresult **ret, int *ret_failed)
{
	bool is_group = s->mha->options.group != NULL;
	struct proof p = {0};
	char last_key[sizeof s->last_key];
	mha_value keys[2];
	PGresult *kept = NULL;
	int first, failed = -1, rc;
	struct run shifted = *r;
	struct list l;

	make_key(p.key, sizeof p.key);
	str_copy(last_key, sizeof last_key, s->last_key);
	keys[0] = mha_text(p.key);
	keys[1] = mha_text(last_key);
	l = make_list(s, r, has_begun, keys, &first);
	shifted.keep = r->keep >= 0 ? r->keep + first : -1;
	rc = is_group ? commit_group(s, &l, &shifted, &p, &kept, &failed) : commit_store(s, &l, &shifted, &p, &kept, &failed);
	free(l.items);
	if (rc != MHA_OK)
		roll_back(s, r->deadline_ms);
	if (ret_failed != NULL)
		*ret_failed = failed >= first && failed < first + r->count ? failed - first : -1;
	if (rc == MHA_OK && ret != NULL)
		*ret = kept;
	else
		PQclear(kept);
	return rc;
}
