#include "store/frontend/session/facts.h"

#include "store/frontend/session/right.h"
#include "store/frontend/session/session.h"

#include <netdb.h>
#include <stdcountof.h>
#include <string.h>

/* The shadow has no rows, so these come from the store. Each row is a name and a number. With dqlite's VFS, the column pgsize
 * of dbstat is undefined. */
static const struct query {
	const char *key, *words[5]; /* a statement needs it if it has one of the words */
	const char *sql;
} queries[] = {
        {SHADOW_COUNTERS, {"pg_sequences"}, "SELECT name, seq FROM sqlite_sequence"},
        {SHADOW_SIZES,
         {"relation_size", "pg_table_size", "pg_indexes_size"},
         "SELECT name, pageno * page_size FROM pragma_page_size, dbstat('main', 1)"},
        {SHADOW_DATABASE_SIZES,
         {"pg_database_size", "pg_tablespace_size"},
         "SELECT '', (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, "
         "pragma_page_size"},
};
#define QUERY_COUNT (countof(queries))

/* --- of this node --- */

/* Nobody writes to the system database but the cluster. */
static json_t *describe_rights(const struct frontend *f, bool is_admin, const struct role *role)
{
	json_t *rights = json_object();

	for (size_t i = 0; i < FRONTEND_DATABASES; i++) {
		const struct database *db = &f->works.databases[i];
		enum right right = role != NULL ? role->rights[i] : RIGHT_NONE;
		enum shadow_right shown = right >= RIGHT_READONLY ? SHADOW_READ : SHADOW_NONE;

		if (right >= RIGHT_READWRITE && !db->is_system)
			shown = SHADOW_WRITE;
		if (role != NULL && role->is_superuser)
			shown = db->is_system ? SHADOW_READ : SHADOW_ADMIN;
		json_object_set_new(rights, db->name, json_integer(is_admin ? SHADOW_ADMIN : shown));
	}
	return rights;
}

static void add_rights(const struct session *s, json_t *facts)
{
	json_t *all = json_pack("{s:o}", "mha", describe_rights(s->f, true, NULL));
	struct role trusted = {0}; /* with insecure-trust */
	const struct role *role;

	for (size_t i = 0; i < FRONTEND_DATABASES; i++)
		trusted.rights[i] = s->right;
	for (size_t i = 0; (role = role_at(s, i)) != NULL; i++)
		json_object_set_new(all, role->name, describe_rights(s->f, false, role));
	json_object_set_new(facts, SHADOW_RIGHTS, all);
	json_object_set_new(facts, SHADOW_OWN_RIGHTS, describe_rights(s->f, s->is_admin, s->is_role ? role_of(s) : &trusted));
}

void facts_add_address(json_t *o, const struct session *s, bool is_client)
{
	struct sockaddr_in6 address; /* its port is where that of sockaddr_in is */
	char name[INET6_ADDRSTRLEN];
	int len = sizeof(address);

	if (s->is_unix ||
	    (is_client ? uv_tcp_getpeername : uv_tcp_getsockname)(&s->io.tcp, (struct sockaddr *)&address, &len) != 0 ||
	    getnameinfo((struct sockaddr *)&address, (socklen_t)len, name, sizeof(name), NULL, 0, NI_NUMERICHOST) != 0)
		return;
	json_object_set_new(o, is_client ? "client_addr" : "server_addr",
	                    json_string(strncmp(name, "::ffff:", 7) == 0 ? name + 7 : name));
	json_object_set_new(o, is_client ? "client_port" : "server_port", json_integer(ntohs(address.sin6_port)));
}

/* --- of the store --- */

static bool is_needed(const struct session *s, const struct query *q)
{
	for (size_t i = 0; q->words[i] != NULL; i++)
		if (strcasestr(s->op.sql, q->words[i]) != NULL)
			return true;
	return false;
}

static bool is_for_each_database(const struct query *q)
{
	return strcmp(q->key, SHADOW_DATABASE_SIZES) == 0;
}

/* A step is one query on one database. */
static const struct query *query_of(const struct session *s)
{
	return &queries[s->op.facts_step / FRONTEND_DATABASES];
}

static struct database *database_of(const struct session *s)
{
	return &s->f->works.databases[s->op.facts_step % FRONTEND_DATABASES];
}

/* As in PostgreSQL, sizes are public and the values of sequences are not. */
static bool may_know(const struct session *s, const char *table)
{
	return strcmp(query_of(s)->key, SHADOW_COUNTERS) != 0 || right_may_read(s, table);
}

static void ask(struct session *s);

static void rows_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	json_t *numbers = json_object_get(s->op.facts, query_of(s)->key);

	for (size_t i = 0; r->error == NULL && r->column_count == 2 && i < r->row_count; i++) {
		const struct dq_value *row = &r->values[2 * i];

		if (row[0].type == DQ_TEXT && row[1].type == DQ_INTEGER && may_know(s, row[0].u.s.data))
			json_object_set_new(numbers, is_for_each_database(query_of(s)) ? database_of(s)->name : row[0].u.s.data,
			                    json_integer(row[1].u.i));
	}
	if (!r->is_last)
		return;
	s->op.work = NULL;
	s->op.facts_step++;
	if (r->error != NULL && strcmp(r->error->sqlstate, "42P01") != 0) /* SQLite creates its table with the first sequence */
		exec_fail_work(s, r);
	else
		ask(s);
}

static void ask(struct session *s)
{
	for (; s->op.facts_step < QUERY_COUNT * FRONTEND_DATABASES; s->op.facts_step++) {
		const struct query *q = query_of(s);
		const struct work_stmt stmt = {.sql = q->sql, .returns_rows = true, .is_readonly = true};
		struct work_for who = exec_who(s);

		who.db = database_of(s);
		if (!is_needed(s, q) || (who.db != s->db && !is_for_each_database(q)))
			continue;
		if (json_object_get(s->op.facts, q->key) == NULL)
			json_object_set_new(s->op.facts, q->key, json_object());
		if (who.db == s->db && s->has_slot && s->tx_has_written)
			work_run(s->tx_work, &stmt, rows_cb, s);
		else
			s->op.work = work_read(&who, &stmt, rows_cb, s);
		return;
	}
	s->op.facts_cb(s);
}

void facts_collect(struct session *s, void (*cb)(struct session *s))
{
	s->op.facts = json_object();
	s->op.facts_cb = cb;
	if (strcasestr(s->op.sql, "has_") != NULL)
		add_rights(s, s->op.facts);
	if (strcasestr(s->op.sql, "inet_") != NULL) {
		facts_add_address(s->op.facts, s, true);
		facts_add_address(s->op.facts, s, false);
	}
	ask(s);
}
