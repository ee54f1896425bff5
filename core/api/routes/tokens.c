/* Tokens for clients of the API that have no certificate: scripts, Prometheus, an appliance's own pages. Unused join tokens are
 * listed and revoked here too. */
#include "core/api/routes/handlers.h"

#include "core/api/request/known.h"
#include "core/api/request/revocation.h"
#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/base/random.h"
#include "core/crypto/digest.h"
#include "core/crypto/join_secret.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS   3000
#define TTL_MAX_S (3650LL * 86400)

/* A join token is named after its node, or else its ID. No API token's name contains a colon. */
#define JOIN_PREFIX   "join:"
#define JOIN_NAME_SQL "'" JOIN_PREFIX "' || iif(node = '', id, node)"

struct token_job {
	struct http_request *http;
	char name[NAME_SIZE], role[16];
	char token[80]; /* "": it was dropped */
	int64_t expires_ms;
	bool is_new_only;
};

static json_t *when(int64_t ms)
{
	char text[32];

	return json_string(ms > 0 ? clock_format_wall(ms, text) : "");
}

static json_t *row_json(const PGresult *res, int row)
{
	return json_pack("{s:s,s:s,s:o,s:o,s:o}", "name", PQgetvalue(res, row, 0), "role", PQgetvalue(res, row, 1),
	                 "created_at", when(records_number(res, row, 2)), "created_by", api_text(PQgetvalue(res, row, 3)),
	                 "expires_at", when(records_number(res, row, 4)));
}

static bool is_join_token(const char *name)
{
	return strncmp(name, JOIN_PREFIX, strlen(JOIN_PREFIX)) == 0 && str_is_name(name + strlen(JOIN_PREFIX));
}

static void listed(void *arg, const struct store_answer *got)
{
	json_t *tokens, *join_tokens;

	if (!api_has_answer(arg, got))
		return;
	tokens = json_array();
	join_tokens = json_array();
	for (int i = 0; i < PQntuples(got->res); i++)
		json_array_append_new(is_join_token(PQgetvalue(got->res, i, 0)) ? join_tokens : tokens, row_json(got->res, i));
	api_json(arg, 200, json_pack("{s:o,s:o}", "tokens", tokens, "join_tokens", join_tokens));
}

void api_tokens(struct http_request *r)
{
	records_look(sql_bind("SELECT name, role, created_at, created_by, expires_at FROM secret_token UNION ALL "
	                      "SELECT " JOIN_NAME_SQL ", role, 0, '', iif(expires_at = ?, 0, expires_at) FROM secret_join "
	                      "WHERE used_at = 0 AND expires_at > ? ORDER BY 1",
	                      JOIN_SECRET_NEVER_MS, clock_wall_ms()),
	             READ_MS, listed, r);
}

static json_t *new_token_json(const struct token_job *j, bool is_replacement)
{
	return json_pack("{s:s,s:s,s:s,s:o,s:b}", "name", j->name, "role", j->role, "token", j->token, "expires_at",
	                 when(j->expires_ms), "replaced", is_replacement);
}

static void changed(void *arg, const struct err *e, const char *result)
{
	struct token_job *j = arg;
	char text[128];

	known_forget();
	snprintf(text, sizeof text, "API token \"%s\" does not exist, or the leader has just changed", j->name);
	if (j->token[0] == '\0' && e->code == ERR_REFUSED)
		api_error(j->http, ERR_NOTFOUND, text, "see `mha-shell token list`");
	else if (j->is_new_only && e->code == ERR_REFUSED)
		api_errorf(j->http, ERR_EXISTS, NULL, "API token \"%s\" already exists, or the leader has just changed",
		           j->name);
	else if (e->code != ERR_OK)
		api_error(j->http, e->code, e->text, "see `mha-shell token list`");
	else if (j->token[0] == '\0')
		revocation_confirm(j->http, "", json_pack("{s:s}", "name", j->name));
	else if (strcmp(result, "1") == 0)
		revocation_confirm(j->http, "", new_token_json(j, true));
	else
		known_respond(j->http, new_token_json(j, false));
	explicit_bzero(j->token, sizeof j->token);
	free(j);
}

static int read_body(struct token_job *j, const json_t *body, struct err *e)
{
	const char *name = object_text(body, "name"), *role = object_text(body, "role");
	const json_t *ttl = json_object_get(body, "ttl_s");
	int64_t ttl_s = json_integer_value(ttl);

	if (!str_is_name(name))
		return err_set(e, ERR_INVAL, "invalid name \"%.40s\": " NAME_RULE, name);
	if (strcmp(role, "read") != 0 && strcmp(role, "operate") != 0 && strcmp(role, "admin") != 0)
		return err_set(e, ERR_INVAL, "role must be read, operate or admin, not \"%.20s\"", role);
	if (ttl != NULL && (ttl_s < 1 || ttl_s > TTL_MAX_S))
		return err_set(e, ERR_INVAL, "ttl_s must be between 1 and %lld seconds", TTL_MAX_S);
	str_copy(j->name, sizeof j->name, name);
	str_copy(j->role, sizeof j->role, role);
	j->is_new_only = json_is_true(json_object_get(body, "if_not_exists"));
	j->expires_ms = ttl != NULL ? clock_wall_ms() + ttl_s * 1000 : 0;
	return ERR_OK;
}

/* A newer token of the same name takes the place of the older. */
void api_tokens_add(struct http_request *r, const json_t *body)
{
	struct token_job *j = mem_alloc(sizeof *j);
	char hash[65], event[200], revocation[80];
	struct err e = ERR_INIT;
	struct buf sql = {0};

	j->http = r;
	if (read_body(j, body, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		free(j);
		return;
	}
	str_copy(j->token, sizeof j->token, "mha_");
	random_hex(32, j->token + 4);
	digest_hex(j->token, hash);
	txn_begin(&sql);
	if (j->is_new_only)
		txn_require(&sql, "NOT EXISTS (SELECT 1 FROM secret_token WHERE name = ?)", j->name);
	snprintf(revocation, sizeof revocation, "revoked the old API token %s", j->name);
	sql_add(&sql,
	        "INSERT INTO event (at, generation, severity, group_name, text) SELECT ?, ?, 'info', '', ? FROM secret_token "
	        "WHERE name = ?;",
	        clock_wall_ms(), this_node->generation, revocation, j->name);
	sql_add(&sql,
	        "INSERT OR REPLACE INTO secret_token (name, role, hash, created_at, expires_at, created_by) VALUES (?, ?, ?, "
	        "?, ?, ?);",
	        j->name, j->role, hash, clock_wall_ms(), j->expires_ms, http_name(r));
	snprintf(event, sizeof event, "created API token %s with role %s, requested by %.40s", j->name, j->role, http_name(r));
	txn_submit(&sql, "", event,
	           sql_bind("SELECT count(*) FROM event WHERE id = (SELECT max(id) - 1 FROM event) AND text = ?", revocation),
	           changed, j);
}

static void join_token_dropped(void *arg, const struct err *e, const char *name)
{
	if (e->code == ERR_REFUSED)
		api_error(arg, ERR_NOTFOUND, "the join token does not exist or has been used, or the leader has just changed",
		          "see `mha-shell token list` and `mha-shell node list`");
	else if (e->code != ERR_OK)
		api_error(arg, e->code, e->text, "see `mha-shell token list`");
	else
		api_json(arg, 200, json_pack("{s:s}", "name", name));
}

/* A join checks the row in its own transaction, so this takes effect with the commit. */
static void drop_join_token(struct http_request *r, const char *name)
{
	struct buf sql = {0};
	char event[160];

	txn_begin(&sql);
	txn_require(&sql, "EXISTS (SELECT 1 FROM secret_join WHERE used_at = 0 AND " JOIN_NAME_SQL " = ?)", name);
	sql_add(&sql, "DELETE FROM secret_join WHERE " JOIN_NAME_SQL " = ?;", name);
	snprintf(event, sizeof event, "revoked join token %s, requested by %.40s", name, http_name(r));
	txn_submit(&sql, "", event, sql_bind("SELECT ?", name), join_token_dropped, r);
}

void api_tokens_drop(struct http_request *r, const json_t *body)
{
	struct buf sql = {0};
	char event[160];
	struct token_job *j;

	if (is_join_token(object_text(body, "name"))) {
		drop_join_token(r, object_text(body, "name"));
		return;
	}
	if (!str_is_name(object_text(body, "name"))) {
		api_errorf(r, ERR_INVAL, "see `mha-shell token list`", "invalid name \"%.40s\": " NAME_RULE,
		           object_text(body, "name"));
		return;
	}
	j = mem_alloc(sizeof *j);
	j->http = r;
	str_copy(j->name, sizeof j->name, object_text(body, "name"));
	txn_begin(&sql);
	txn_require(&sql, "EXISTS (SELECT 1 FROM secret_token WHERE name = ?)", j->name);
	sql_add(&sql, "DELETE FROM secret_token WHERE name = ?;", j->name);
	snprintf(event, sizeof event, "revoked API token %s, requested by %.40s", j->name, http_name(r));
	txn_submit(&sql, "", event, NULL, changed, j);
}
