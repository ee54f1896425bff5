/* Statements on one session: sent together, answered one by one. */
#include "core/base/clock.h"
#include "core/sql/lease_terms.h"
#include "store/client/internal.h"
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/types.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#define LOOK_MS        100
#define SILENT_MS      1200
#define DELAYED_ACK_MS 60 /* Linux holds an acknowledgement back for 40 ms, in the hope of an answer to send with it */

/* --- errors --- */

/* What the server's refusal means for the caller. */
static int code_of(const char *sqlstate)
{
	static const struct {
		const char *sqlstate;
		int code;
	} codes[] = {
	        {"40001", MHA_ECONFLICT},  /* others wrote, or the leader changed */
	        {"40P01", MHA_ECONFLICT},  /* deadlock */
	        {"25P03", MHA_ECONFLICT},  /* idle in a transaction for too long */
	        {"25006", MHA_ENOLEADER},  /* the primary has become a replica */
	        {"57P03", MHA_ENOLEADER},  /* no leader within the server's patience */
	        {"08007", MHA_EAMBIGUOUS}, /* the leader was lost during the commit */
	        {"40003", MHA_EAMBIGUOUS},
	        {LEASE_SQLSTATE_LOST, MHA_ELOST},
	};

	for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
		if (strcmp(codes[i].sqlstate, sqlstate) == 0)
			return codes[i].code;
	return MHA_ESQL;
}

static int fail_result(struct session *s, const PGresult *r)
{
	const char *sqlstate = PQresultErrorField(r, PG_DIAG_SQLSTATE),
	           *severity = PQresultErrorField(r, PG_DIAG_SEVERITY_NONLOCALIZED);
	const char *text = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY), *hint = PQresultErrorField(r, PG_DIAG_MESSAGE_HINT);
	int code;

	if (sqlstate == NULL) { /* libpq's own: the connection is gone */
		s->is_broken = true;
		return fail(MHA_EAMBIGUOUS, "%s: connection lost: %.*s", s->mha->hosts[s->host].name,
		            (int)strcspn(PQresultErrorMessage(r), "\n"), PQresultErrorMessage(r));
	}
	code = code_of(sqlstate);
	if (s->mha->is_read_only && strcmp(sqlstate, "25006") == 0)
		code = MHA_ESQL;
	if (severity != NULL && strcmp(severity, "FATAL") == 0) {
		s->is_broken = true;
		code = code == MHA_ESQL ? MHA_EAMBIGUOUS : code;
	}
	if (code == MHA_ENOLEADER) /* another host may know more */
		s->is_broken = true;
	return fail_sql(code, sqlstate, "%s%s%s", text != NULL ? text : "unknown error", hint != NULL ? " - " : "",
	                hint != NULL ? hint : "");
}

static int lose(struct session *s, int rc)
{
	s->is_broken = true;
	if (rc == MHA_ECLOSED)
		return fail(MHA_EAMBIGUOUS, "the handle was closed before the response arrived");
	if (rc == MHA_EUNREACHABLE)
		return fail(MHA_EAMBIGUOUS, "%s: timed out waiting for a response", s->mha->hosts[s->host].name);
	return fail(MHA_EAMBIGUOUS, "%s: connection lost: %.*s", s->mha->hosts[s->host].name,
	            (int)strcspn(PQerrorMessage(s->pg), "\n"), PQerrorMessage(s->pg));
}

/* --- sending and receiving --- */

/* A host that has lost its power closes no connection, and TCP takes minutes to notice. A living kernel acknowledges at once
 * what reaches it, however busy the server is. One packet may get lost: only a cheap session does not wait for the second. */
static bool is_host_silent(const struct session *s, int64_t waited_ms)
{
	struct tcp_info t;
	socklen_t size = sizeof t;

	if (getsockopt(PQsocket(s->pg), IPPROTO_TCP, TCP_INFO, &t, &size) != 0)
		return false;
	if (s->is_cheap)
		return (t.tcpi_unacked > 0 || t.tcpi_probes > 1) && waited_ms > DELAYED_ACK_MS + 2 * t.tcpi_rtt / 1000;
	return waited_ms > SILENT_MS && t.tcpi_last_ack_recv > SILENT_MS && (t.tcpi_retransmits >= 2 || t.tcpi_probes >= 2);
}

static int wait_host(struct session *s, short events, int64_t deadline_ms)
{
	int64_t begun_ms = clock_now_ms();

	for (;;) {
		int64_t look_ms = clock_now_ms() + LOOK_MS;
		int rc = wait_fd(s->mha, PQsocket(s->pg), events, look_ms < deadline_ms ? look_ms : deadline_ms);

		if (rc != MHA_EUNREACHABLE || look_ms >= deadline_ms)
			return rc;
		if (is_host_silent(s, look_ms - begun_ms))
			return fail(MHA_EUNREACHABLE, "the host is not responding");
	}
}

static int send_one(struct session *s, const mha_statement *statement, bool is_for_result)
{
	bool is_group = s->target == TO_PRIMARY || s->target == TO_REPLICA;
	int format = is_for_result && PQparameterStatus(s->pg, SETTING_VALUE_TYPES) != NULL ? FORMAT_TAGGED : FORMAT_TEXT;
	struct params p;
	int rc = MHA_OK;

	params_make(statement, is_group, &p);
	if (PQsendQueryParams(s->pg, statement->sql, statement->count, p.types, p.values, p.lengths, p.formats, format) != 1) {
		s->is_broken = true;
		rc = fail(MHA_EUNREACHABLE, "%s: %.*s", s->mha->hosts[s->host].name, (int)strcspn(PQerrorMessage(s->pg), "\n"),
		          PQerrorMessage(s->pg));
	}
	params_done(&p);
	return rc;
}

static int flush(struct session *s, int64_t deadline_ms)
{
	int left, rc;

	while ((left = PQflush(s->pg)) == 1) {
		rc = wait_host(s, POLLIN | POLLOUT, deadline_ms);
		if (rc != MHA_OK)
			return lose(s, rc);
		if (PQconsumeInput(s->pg) != 1)
			return lose(s, MHA_OK);
	}
	return left == 0 ? MHA_OK : lose(s, MHA_OK);
}

/* The next result; NULL is the end of a statement. */
static int next_result(struct session *s, int64_t deadline_ms, PGresult **ret)
{
	int rc;

	while (PQisBusy(s->pg)) {
		rc = wait_host(s, POLLIN, deadline_ms);
		if (rc != MHA_OK)
			return lose(s, rc);
		if (PQconsumeInput(s->pg) != 1)
			return lose(s, MHA_OK);
	}
	*ret = PQgetResult(s->pg);
	return MHA_OK;
}

static bool is_good(const PGresult *r)
{
	ExecStatusType status = PQresultStatus(r);

	return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK || status == PGRES_EMPTY_QUERY ||
	       status == PGRES_PIPELINE_SYNC || status == PGRES_PIPELINE_ABORTED;
}

struct answers {
	PGresult *kept;
	int number; /* of the statement whose results come */
	int code, failed;
};

/* The first error counts: the others follow from it. */
static void take_result(struct session *s, const struct run *r, PGresult *res, struct answers *a)
{
	ExecStatusType status = PQresultStatus(res);

	if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH) {
		s->is_broken = true;
		a->code = fail(MHA_EINVAL, "COPY is not supported by this library: use INSERT or SELECT");
	} else if (!is_good(res) && a->code == MHA_OK) {
		a->code = fail_result(s, res);
		a->failed = a->number;
	}
	if (a->number >= 0 && a->number == r->keep && a->kept == NULL && a->code == MHA_OK)
		a->kept = res;
	else
		PQclear(res);
}

static int receive(struct session *s, const struct run *r, bool is_pipeline, struct answers *a)
{
	bool is_synced = false;
	PGresult *res = NULL;
	int rc;

	while (!is_synced && a->number < r->count + is_pipeline) {
		rc = next_result(s, r->deadline_ms, &res);
		if (rc != MHA_OK)
			return rc;
		if (res == NULL) {
			a->number++;
			continue;
		}
		is_synced = PQresultStatus(res) == PGRES_PIPELINE_SYNC;
		take_result(s, r, res, a);
		if (s->is_broken)
			break;
	}
	return a->code;
}

static bool must_discard(const struct session *s)
{
	return s->is_foreign && s->target == TO_STORE;
}

static int send_all(struct session *s, const struct run *r, bool is_pipeline)
{
	static const mha_statement discard = {"DISCARD SEQUENCES", NULL, 0};
	int rc = MHA_OK;

	if (is_pipeline && PQenterPipelineMode(s->pg) != 1)
		return lose(s, MHA_OK);
	if (must_discard(s))
		rc = send_one(s, &discard, false);
	s->is_foreign = false;
	for (int i = 0; rc == MHA_OK && i < r->count; i++)
		rc = send_one(s, &r->statements[i], r->is_for_result);
	if (rc == MHA_OK && is_pipeline && PQpipelineSync(s->pg) != 1)
		rc = lose(s, MHA_OK);
	if (rc != MHA_OK)
		s->is_broken = true;
	return rc == MHA_OK ? flush(s, r->deadline_ms) : rc;
}

int session_run(struct session *s, const struct run *r, PGresult **ret, int *ret_failed)
{
	bool is_pipeline = r->count > 1 || must_discard(s);
	struct answers a = {.number = must_discard(s) ? -1 : 0, .failed = -1};
	int rc = send_all(s, r, is_pipeline);

	if (rc == MHA_OK)
		rc = receive(s, r, is_pipeline, &a);
	if (!s->is_broken && is_pipeline && PQexitPipelineMode(s->pg) != 1)
		s->is_broken = true;
	if (ret_failed != NULL)
		*ret_failed = a.failed;
	if (rc == MHA_OK && ret != NULL)
		*ret = a.kept;
	else
		PQclear(a.kept);
	return rc;
}

int session_do(struct session *s, const char *sql, int64_t deadline_ms, PGresult **ret)
{
	const mha_statement statement = {sql, NULL, 0};
	const struct run r = {&statement, 1, 0, deadline_ms, false};

	return session_run(s, &r, ret, NULL);
}
