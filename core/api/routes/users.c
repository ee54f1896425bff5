/* Users of the SQL port. The control process says the same statements that an administrator could type. */
#include "core/api/routes/handlers.h"

#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/crypto/scram.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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

	return json_pack("{s:s,s:b,s:b,s:s,s:s,s:I,s:s}", "name", PQgetvalue(res, row, 0), "login",
	                 atoi(PQgetvalue(res, row, 1)) != 0, "superuser", is_super, "config",
	                 is_super ? "admin" : rights[atoi(PQgetvalue(res, row, 3)) & 3], "mha",
	                 is_super ? "readonly" : rights[atoi(PQgetvalue(res, row, 4)) & 3], "connection_limit",
	                 (json_int_t)records_number(res, row, 5), "valid_until",
	                 until_ms > 0 ? clock_format_wall(until_ms, when) : "");
}

static void listed(void *arg, const struct store_answer *got)
{
	api_rows(arg, got, "users", row_json);
}

void api_users(struct http_request *r)
{
	records_query("SELECT name, can_login AND verifier <> '', is_superuser, config_right, mha_right, "
	              "connection_limit, "
	              "valid_until FROM secret_role ORDER BY name",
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
static void change(struct http_request *r, const json_t *body, struct buf *b, const char *what)
{
	struct users_job *j = mem_alloc(sizeof *j);

	j->http = r;
	str_copy(j->name, sizeof j->name, object_text(body, "name"));
	snprintf(j->event, sizeof j->event, "user %s %s, requested by %.40s", j->name, what, http_name(r));
	records_query(b->data, WRITE_MS, changed, j);
	buf_done(b);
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

static void set_right(struct http_request *r, const json_t *body, bool is_grant)
{
	const char *right = object_text(body, "right");
	struct buf b = {0};
	char what[120];

	if (!has_name(r, body))
		return;
	if (!str_is_one_of(right, "readonly|readwrite|admin|superuser")) {
		api_error(r, ERR_INVAL, "right must be readonly, readwrite, admin or superuser", NULL);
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
