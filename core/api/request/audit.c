#include "core/api/request/audit.h"

#include "core/api/request/audit_detail.h"
#include "core/api/request/credential.h"
#include "core/api/request/dispatch.h"
#include "core/api/request/postpone.h"
#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/audit_trim.h"
#include "core/config/secret.h"
#include "core/link/message.h"
#include "core/records/txn.h"

#include <stdlib.h>
#include <string.h>

#define WRITE_MS      5000
#define READ_MS       3000
#define COMPLETE_MS   600000 /* so long after a request came its outcome is tried to be written */
#define DEFAULT_LIMIT 50
#define MAX_LIMIT     1000

/* A change that is being carried out, or whose outcome is not written down yet. */
struct entry {
	struct entry *next;
	struct http_request *http; /* NULL: it is answered */
	char id[HTTP_ID_SIZE];
	int64_t at_ms, begun_ms; /* wall clock, and the other */
	bool is_written;         /* its credential is verified, and its row is in the store */
	bool is_dry_run;         /* the row is left out, unless the request fails */
	char *outcome;           /* the statement that completes the row; NULL: not answered */
	bool is_due;             /* the outcome has to be sent (again) */
};

static struct {
	struct entry *entries;
} audit;

static void free_entry(struct entry *e)
{
	free(e->outcome);
	free(e);
}

static void remove_entry(struct entry *e)
{
	struct entry **at = &audit.entries;

	while (*at != e)
		at = &(*at)->next;
	*at = e->next;
	free_entry(e);
}

static struct entry *find_entry(const struct http_request *r)
{
	struct entry *e = audit.entries;

	while (e != NULL && e->http != r)
		e = e->next;
	return e;
}

static bool has_key(const char *id, int64_t at_ms)
{
	const struct entry *e = audit.entries;

	while (e != NULL && (e->at_ms != at_ms || strcmp(e->id, id) != 0))
		e = e->next;
	return e != NULL;
}

/* A row is known by its request's id and time; a client may give one id to several requests of the same moment. */
static struct entry *add_entry(struct http_request *r)
{
	struct entry *e = mem_alloc(sizeof *e);

	*e = (struct entry){.http = r, .at_ms = http_at_ms(r), .begun_ms = http_since_ms(r)};
	str_copy(e->id, sizeof e->id, http_id(r));
	while (has_key(e->id, e->at_ms))
		e->at_ms++;
	e->next = audit.entries;
	audit.entries = e;
	return e;
}

/* Unless it is there: the answer of an earlier attempt may have been lost, or another controller may have made it. */
static void add_row(const struct entry *e, struct buf *sql)
{
	const struct http_request *r = e->http;
	AUTO(free_local) char *detail = audit_detail(http_body(r));
	AUTO(buf_done) struct buf action = {};

	buf_printf(&action, "%s %s", http_method(r), http_path(r));
	sql_add(sql,
	        "INSERT INTO audit (at, request, trace, who, origin, action, detail) SELECT ?, ?, ?, ?, ?, ?, ? WHERE NOT "
	        "EXISTS (SELECT 1 FROM audit WHERE at = ? AND request = ?);",
	        e->at_ms, e->id, http_trace(r), http_name(r), http_from(r), action.data, detail != NULL ? detail : "", e->at_ms,
	        e->id);
}

void audit_put(struct http_request *r, struct buf *sql)
{
	add_row(add_entry(r), sql);
}

static void written(void *arg, const struct store_answer *got)
{
	struct entry *e = arg;
	enum err_code code = got->outcome == STORE_DONE ? ERR_OK : store_error(got->outcome, got->sqlstate);

	if (code == ERR_OK) {
		e->is_written = true;
		dispatcher.serve(e->http);
		return;
	}
	if (strcmp(got->sqlstate, TXN_GUARD_FAILED) == 0) {
		api_json(e->http, 401,
		         json_pack("{s:s,s:s,s:s}", "error", err_name(ERR_REFUSED), "message",
		                   "the certificate or API token is no longer valid", "request", e->id));
		return;
	}
	if (code == ERR_AMBIGUOUS) /* for the row: the change has not begun */
		code = ERR_NOQUORUM;
	if (code == ERR_NOQUORUM && postpone(e->http))
		return;
	api_errorf(e->http, code, "see `mha-shell cluster status`", "request rejected: could not write the audit log: %s %s",
	           got->sqlstate, got->message);
}

static bool begin(struct http_request *r, bool is_dry_run)
{
	struct entry *e = find_entry(r);
	AUTO(buf_done) struct buf b = {};

	if (e != NULL && e->is_written)
		return true;
	if (e == NULL)
		e = add_entry(r);
	e->is_dry_run = is_dry_run;
	credential_require(r, &b);
	if (!is_dry_run)
		add_row(e, &b);
	buf_puts(&b, AUDIT_TRIM_SQL);
	records_query(b.data, WRITE_MS, written, e);
	return false;
}

bool audit_begin(struct http_request *r)
{
	return begin(r, false);
}

bool audit_begin_dry_run(struct http_request *r)
{
	return begin(r, true);
}

bool audit_has_begun(const struct http_request *r)
{
	return find_entry(r) != NULL;
}

bool audit_is_change_running(void)
{
	const struct entry *e = audit.entries;

	while (e != NULL && e->http == NULL)
		e = e->next;
	return e != NULL;
}

void audit_leave(const struct http_request *r)
{
	struct entry *e = find_entry(r);

	if (e != NULL)
		remove_entry(e);
}

/* The error for a rejected group configuration may quote it. */
static bool may_quote_secret(const struct http_request *r)
{
	const char *body = http_body(r), *last = strrchr(http_path(r), '/');

	return strncmp(http_path(r), "/v1/groups/", 11) == 0 && strcmp(last, "/config") == 0 &&
	       (secret_is_setting(body, strlen(body)) || strstr(body, "hba") != NULL);
}

/* What an answer says, in one sentence. */
static const char *read_result(const struct http_request *r, const json_t *answer)
{
	const char *text = object_text(answer, "message");

	if (text[0] != '\0' && may_quote_secret(r))
		return "the request failed; the reason is not recorded because it may contain a secret";
	return text[0] != '\0' ? text : object_text(answer, "text");
}

static void log_answer(const struct http_request *r, int status, const char *result)
{
	bool is_post = strcmp(http_method(r), "POST") == 0;

	log_line(is_post ? LOG_LEVEL_INFO : LOG_LEVEL_DEBUG, "api", "%s %s by %s from %s -> %d%s%s", http_method(r),
	         http_path(r), http_name(r)[0] != '\0' ? http_name(r) : "nobody", http_from(r), status,
	         result[0] != '\0' ? ": " : "", result);
}

static void completed(void *arg, const struct store_answer *got)
{
	struct entry *e = arg;
	enum err_code code = got->outcome == STORE_DONE ? ERR_OK : store_error(got->outcome, got->sqlstate);

	if ((code == ERR_NOQUORUM || code == ERR_AMBIGUOUS) && clock_now_ms() - e->begun_ms < COMPLETE_MS) {
		e->is_due = true;
		return;
	}
	if (code != ERR_OK)
		log_warn("audit", "could not record the outcome of a request: %s %s", got->sqlstate, got->message);
	remove_entry(e);
}

void audit_tick(void)
{
	struct entry *e;

	for (e = audit.entries; e != NULL; e = e->next) {
		if (!e->is_due)
			continue;
		e->is_due = false;
		records_look(e->outcome, WRITE_MS, completed, e);
	}
}

static void complete(struct entry *e, int status, const json_t *answer)
{
	AUTO(buf_done) struct buf result = {};
	struct buf b = {0};

	/* mha-shell checks a restore before it sends it, so a failed dry run may be the only trace of an attempt. */
	if (e->is_dry_run && (status < 400 || !e->is_written)) {
		remove_entry(e);
		return;
	}
	if (e->is_dry_run) {
		add_row(e, &b);
		buf_puts(&result, "dry run: ");
	}
	buf_puts(&result, read_result(e->http, answer));
	sql_add(&b, "UPDATE audit SET status = ?, operation = ?, took_ms = ?, result = ? WHERE at = ? AND request = ?", status,
	        object_number(answer, "operation"), clock_now_ms() - e->begun_ms, result.data, e->at_ms, e->id);
	e->outcome = b.data;
	e->http = NULL;
	e->is_due = true;
	audit_tick();
}

void audit_end(const struct http_request *r, int status, const char *body)
{
	bool is_post = strcmp(http_method(r), "POST") == 0;
	json_auto_t *answer = is_post || status >= 400 ? json_loads(body, 0, NULL) : NULL;
	struct entry *e = find_entry(r);

	log_request(http_id(r));
	log_answer(r, status, read_result(r, answer));
	log_request("");
	if (e != NULL)
		complete(e, status, answer);
}

/* --- reading --- */

static json_t *row_json(const PGresult *res, int row)
{
	json_t *detail = json_loads(PQgetvalue(res, row, 6), 0, NULL);
	char when[32];

	return json_pack("{s:I,s:s,s:o,s:o,s:s,s:o,s:o,s:i,s:o,s:I,s:I}", "id", (json_int_t)records_number(res, row, 0), "at",
	                 clock_format_wall(records_number(res, row, 1), when), "who", api_text(PQgetvalue(res, row, 2)), "from",
	                 api_text(PQgetvalue(res, row, 3)), "request", PQgetvalue(res, row, 4), "action",
	                 api_text(PQgetvalue(res, row, 5)), "detail", detail != NULL ? detail : json_object(), "status",
	                 atoi(PQgetvalue(res, row, 7)), "result", api_text(PQgetvalue(res, row, 8)), "operation",
	                 (json_int_t)records_number(res, row, 9), "took_ms", (json_int_t)records_number(res, row, 10));
}

static void read_cb(void *arg, const struct store_answer *got)
{
	api_rows(arg, got, "requests", row_json);
}

#define COLUMNS "id, at, who, origin, request, action, detail, status, result, operation, took_ms"

void api_audit(struct http_request *r)
{
	uint64_t after = 0, limit = DEFAULT_LIMIT;
	const char *sql;

	if (!api_query_number(r, "after", INT64_MAX, &after))
		return;
	if (!api_query_number(r, "limit", MAX_LIMIT, &limit))
		return;
	if (after > 0)
		sql = sql_bind("SELECT " COLUMNS " FROM audit WHERE id > ? ORDER BY id LIMIT ?", after, limit);
	else
		sql = sql_bind("SELECT * FROM (SELECT " COLUMNS " FROM audit ORDER BY id DESC LIMIT ?) ORDER BY id", limit);
	records_look(sql, READ_MS, read_cb, r);
}
