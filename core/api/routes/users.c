/* Users of the SQL port. The control process says the same statements that an administrator could type. */
#include "core/api/routes/handlers.h"

#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/try.h"
#include "core/crypto/scram.h"
#include "core/records/config_query.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define READ_MS   3000
#define WRITE_MS  8000
#define USER_SIZE 64

struct users_job {
	struct http_request *http;
	char name[USER_SIZE];
	char event[200];
};

/* --- listing --- */

static json_t *row_json(const PGresult *res, int row)
{
	static const char *const rights[] = {"", "readonly", "readwrite", "admin"};
	int64_t until_ms = records_number(res, row, 6);
	bool is_super = atoi(PQgetvalue(res, row, 2)) != 0;
	char when[32];

	return json_pack("{s:s,s:b,s:b,s:s,s:s,s:I,s:s,s:{}}", "name", PQgetvalue(res, row, 0), "login",
	                 atoi(PQgetvalue(res, row, 1)) != 0, "superuser", is_super, "config",
	                 is_super ? "admin" : rights[atoi(PQgetvalue(res, row, 3)) & 3], "mha",
	                 is_super ? "readonly" : rights[atoi(PQgetvalue(res, row, 4)) & 3], "connection_limit",
	                 (json_int_t)records_number(res, row, 5), "valid_until",
	                 until_ms > 0 ? clock_format_wall(until_ms, when) : "", "tables");
}

struct listing {
	struct http_request *http;
	json_t *users;
};

static void add_privilege(json_t *users, const char *name, const char *table, const char *privilege)
{
	json_t *tables = json_object_get(object_find(users, "name", name), "tables");

	if (json_object_get(tables, table) == NULL)
		json_object_set_new(tables, table, json_array());
	json_array_append_new(json_object_get(tables, table), json_string(privilege));
}

static void tables_listed(void *arg, const struct store_answer *got)
{
	struct listing *l = arg;

	if (api_has_answer(l->http, got)) {
		for (int i = 0; i < PQntuples(got->res); i++)
			add_privilege(l->users, PQgetvalue(got->res, i, 0), PQgetvalue(got->res, i, 1),
			              PQgetvalue(got->res, i, 2));
		api_json(l->http, 200, json_pack("{s:O}", "users", l->users));
	}
	json_decref(l->users);
	free(l);
}

static void listed(void *arg, const struct store_answer *got)
{
	if (got->res == NULL || PQntuples(got->res) == 0 || records_number(got->res, 0, 7) == 0) {
		api_rows(arg, got, "users", row_json);
		return;
	}

	struct listing *l = mem_alloc(sizeof *l);
	*l = (struct listing){arg, json_array()};
	for (int i = 0; i < PQntuples(got->res); i++)
		json_array_append_new(l->users, row_json(got->res, i));
	config_query("SELECT grantee, table_name, lower(privilege_type) FROM information_schema.table_privileges"
	             " ORDER BY 1, 2, instr('SELECT INSERT UPDATE DELETE TRUNCATE', privilege_type)",
	             WRITE_MS, tables_listed, l);
}

void api_users(struct http_request *r)
{
	records_query(sql_bind("SELECT name, can_login AND verifier <> '', is_superuser, config_right, mha_right, "
	                       "connection_limit, valid_until, (SELECT count(*) FROM schema_version WHERE version = ?) "
	                       "FROM secret_role ORDER BY name",
	                       TABLE_PRIVILEGES_SCHEMA),
	              READ_MS, listed, r);
}

/* --- changing --- */

static void recorded(void *arg, const struct err *e, const char *result)
{
	struct users_job *j = arg;

	(void)result;
	(void)e; /* the change itself is made */
	api_json(j->http, 200, json_pack("{s:s}", "name", j->name));
	free(j);
}

static void changed(void *arg, const struct store_answer *got)
{
	struct users_job *j = arg;
	struct buf b = {0};

	if (got->outcome == STORE_DONE) {
		txn_begin(&b);
		txn_submit(&b, "", j->event, NULL, recorded, j);
		return;
	}
	api_error(j->http, store_error(got->outcome, got->sqlstate),
	          got->message[0] != '\0' ? got->message : "no response from the store", NULL);
	free(j);
}

/* Run b, a statement about the user that the body names; b is freed. what: for the event, "was created". */
static void change_in(struct http_request *r, const json_t *body, struct buf *b, const char *what,
                      void (*query)(const char *sql, int limit_ms, store_cb cb, void *arg))
{
	struct users_job *j = mem_alloc(sizeof *j);

	j->http = r;
	str_copy(j->name, sizeof j->name, object_text(body, "name"));
	snprintf(j->event, sizeof j->event, "user %s %s, requested by %.40s", j->name, what, http_name(r));
	query(b->data, WRITE_MS, changed, j);
	buf_done(b);
}

static void change(struct http_request *r, const json_t *body, struct buf *b, const char *what)
{
	change_in(r, body, b, what, records_query);
}

/* False: the request has been answered. */
static bool has_name(struct http_request *r, const json_t *body)
{
	const char *name = object_text(body, "name"), *p = name;

	while ((unsigned char)*p >= ' ' && *p != 0x7f)
		p++;
	if (*p == '\0' && p > name && p - name < USER_SIZE)
		return true;
	api_error(r, ERR_INVAL, "name must be 1 to 63 bytes without control characters", NULL);
	return false;
}

/* Only what a password has been made into comes here. */
static void set_password(struct http_request *r, const json_t *body, const char *sql, const char *what)
{
	const char *verifier = object_text(body, "verifier");
	struct scram_verifier v;
	struct err e = ERR_INIT;
	struct buf b = {0};

	if (!has_name(r, body))
		return;
	if (scram_verifier_parse(verifier, &v, &e) != ERR_OK) {
		api_error(r, ERR_INVAL, e.text, "`mha-shell user` computes the verifier from the password");
		return;
	}
	sql_add(&b, sql, SQL_IDENTIFIER(object_text(body, "name")), verifier);
	change(r, body, &b, what);
}

void api_users_add(struct http_request *r, const json_t *body)
{
	set_password(r, body, "CREATE USER ? PASSWORD ?", "was created");
}

void api_users_passwd(struct http_request *r, const json_t *body)
{
	set_password(r, body, "ALTER USER ? PASSWORD ?", "has a new password");
}

void api_users_drop(struct http_request *r, const json_t *body)
{
	struct buf b = {0};

	if (!has_name(r, body))
		return;
	sql_add(&b, "DROP USER ?", SQL_IDENTIFIER(object_text(body, "name")));
	change(r, body, &b, "was dropped");
}

/* "select,insert" */
static int put_privileges(struct buf *b, const char *list, struct err *e)
{
	static const char *const keywords[] = {"SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "ALL"};

	for (const char *at = list;; at++) {
		size_t len = strcspn(at, ","), i = 0;

		while (i < countof(keywords) && (strlen(keywords[i]) != len || strncasecmp(at, keywords[i], len) != 0))
			i++;
		if (i == countof(keywords))
			return err_set(e, ERR_INVAL,
			               "the privilege on a table must be all, or a list of select, insert, update, delete and "
			               "truncate with commas");
		buf_puts(b, keywords[i]);
		at += len;
		if (*at == '\0')
			return ERR_OK;
		buf_puts(b, ", ");
	}
}

static int put_tables(struct buf *b, const json_t *tables, struct err *e)
{
	const char *first = json_string_value(json_array_get(tables, 0));

	if (json_array_size(tables) == 1 && first != NULL && strcmp(first, "*") == 0) {
		buf_puts(b, " ON ALL TABLES IN SCHEMA public");
		return ERR_OK;
	}
	for (size_t i = 0; i == 0 || i < json_array_size(tables); i++) {
		const json_t *name = json_array_get(tables, i);

		if (json_string_length(name) == 0)
			return err_set(e, ERR_INVAL, "tables must be a list of names");
		sql_add(b, i == 0 ? " ON TABLE ?" : ", ?", SQL_IDENTIFIER(json_string_value(name)));
	}
	return ERR_OK;
}

static int put_table_change(struct buf *b, const json_t *body, bool is_grant, struct err *e)
{
	if (strcmp(object_text(body, "database"), "config") != 0 && object_text(body, "database")[0] != '\0')
		return err_set(e, ERR_INVAL, "only the tables of the database config have privileges");
	buf_puts(b, is_grant ? "GRANT " : "REVOKE ");
	TRY(put_privileges(b, object_text(body, "right"), e));
	TRY(put_tables(b, json_object_get(body, "tables"), e));
	sql_add(b, is_grant ? " TO ?" : " FROM ?", SQL_IDENTIFIER(object_text(body, "name")));
	return ERR_OK;
}

static void set_table_right(struct http_request *r, const json_t *body, bool is_grant)
{
	const json_t *tables = json_object_get(body, "tables");
	AUTO(buf_done) struct buf b = {};
	struct err e = ERR_INIT;
	char what[120], table[40];

	if (put_table_change(&b, body, is_grant, &e) != ERR_OK) {
		api_error(r, ERR_INVAL, e.text, NULL);
		return;
	}
	STR_COPY(table, json_string_value(json_array_get(tables, 0)));
	snprintf(what, sizeof what, "%s %.40s on table %s%s", is_grant ? "was granted" : "lost", object_text(body, "right"),
	         table, json_array_size(tables) > 1 ? " and others" : "");
	change_in(r, body, &b, what, config_query);
}

static void set_right(struct http_request *r, const json_t *body, bool is_grant)
{
	const char *right = object_text(body, "right");
	struct buf b = {0};
	char what[120];

	if (!has_name(r, body))
		return;
	if (json_object_get(body, "tables") != NULL) {
		set_table_right(r, body, is_grant);
		return;
	}
	if (!str_is_one_of(right, "readonly|readwrite|admin|superuser")) {
		api_error(r, ERR_INVAL, "right must be readonly, readwrite, admin or superuser",
		          "select, insert, update, delete, truncate and all need the names of tables");
		return;
	}
	if (strcmp(right, "superuser") == 0) {
		sql_add(&b, is_grant ? "ALTER USER ? SUPERUSER" : "ALTER USER ? NOSUPERUSER",
		        SQL_IDENTIFIER(object_text(body, "name")));
	} else {
		buf_puts(&b, is_grant ? "GRANT " : "REVOKE ");
		buf_puts(&b, right); /* a keyword */
		sql_add(&b, is_grant ? " ON DATABASE ? TO ?" : " ON DATABASE ? FROM ?",
		        SQL_IDENTIFIER(object_text(body, "database")), SQL_IDENTIFIER(object_text(body, "name")));
	}
	snprintf(what, sizeof what, "%s privilege %s on %.32s", is_grant ? "was granted" : "lost", right,
	         object_text(body, "database"));
	change(r, body, &b, what);
}

void api_users_grant(struct http_request *r, const json_t *body)
{
	set_right(r, body, true);
}

void api_users_revoke(struct http_request *r, const json_t *body)
{
	set_right(r, body, false);
}
