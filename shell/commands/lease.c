/* The store's named leases: lease list, lease revoke and lease run. */
#include "shell/commands/commands.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/base/units.h"
#include "core/os/uuid.h"
#include "core/sql/lease_terms.h"
#include "shell/client/sql_connection.h"
#include "shell/client/sql_print.h"
#include "shell/commands/lease_guard.h"

#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define DEFAULT_TTL   "20s" /* enough for every profile */
#define AGAIN_MS      50
#define WAIT_SLICE_MS 2000  /* of a wait for the lease: in between, a candidate sees that its host still answers */
#define ANSWER_MS     6000  /* a node gives up on the leader sooner */
#define PATIENCE_MS   10000 /* with a store that does not answer, unless it waits for the lease anyway */
#define NUMBER_SIZE   24

int lease_list(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	const char *sql = args[0] != nullptr ? "CALL mha_lease_list($1)" : "CALL mha_lease_list()";
	PGresult *res;

	TRY(sql_connection_query(sh, o, sql, args[0], &res, e));
	sql_print_untrusted(&sh->out, res);
	PQclear(res);
	return ERR_OK;
}

int lease_revoke(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	PGresult *res;

	TRY(sql_connection_query(sh, o, "CALL mha_lease_revoke($1)", args[0], &res, e));
	if (sh->out.format == OUT_JSON)
		sql_print_result(&sh->out, res, false);
	shell_say("lease %s is revoked; it is free once its holder releases it or its time runs out", args[0]);
	PQclear(res);
	return ERR_OK;
}

/* --- lease run: requests with a deadline --- */

struct holder {
	struct shell *sh;
	const struct options *o;
	PGconn *conn;     /* one that has failed is kept, to tell which host is next */
	bool is_usable;   /* the connection */
	PGresult *result; /* of the last request; NULL: it had no answer */
	const char *name;
	char token[NUMBER_SIZE];
	int64_t ttl_ms;
	int64_t sent_ms; /* of the last confirmed request */
};

static void holder_done(struct holder *h)
{
	PQclear(h->result);
	PQfinish(h->conn);
}

/* False: the deadline has passed. */
static bool wait_fd(int fd, short events, int64_t deadline_ms)
{
	struct pollfd p = {.fd = fd, .events = events};
	int64_t left_ms;

	do {
		left_ms = MAX(deadline_ms - clock_now_ms(), 0);
		if (poll(&p, 1, (int)left_ms) > 0)
			return true;
	} while (left_ms > 0);
	return false;
}

static bool reconnect(struct holder *h, int64_t deadline_ms)
{
	PostgresPollingStatusType wants = PGRES_POLLING_WRITING;

	h->conn = sql_connection_start_next(h->sh, h->o, h->conn);
	while (wants != PGRES_POLLING_OK && PQstatus(h->conn) != CONNECTION_BAD) {
		if (!wait_fd(PQsocket(h->conn), wants == PGRES_POLLING_READING ? POLLIN : POLLOUT, deadline_ms))
			return false;
		wants = PQconnectPoll(h->conn);
	}
	return wants == PGRES_POLLING_OK;
}

static bool receive(struct holder *h, int64_t deadline_ms)
{
	for (;;) {
		PGresult *res;

		while (PQisBusy(h->conn))
			if (!wait_fd(PQsocket(h->conn), POLLIN, deadline_ms) || PQconsumeInput(h->conn) == 0)
				return false;
		res = PQgetResult(h->conn);
		if (res == nullptr)
			return PQstatus(h->conn) == CONNECTION_OK;
		PQclear(h->result);
		h->result = res;
	}
}

enum answer { ANSWER_OK, ANSWER_BUSY, ANSWER_LOST, ANSWER_REFUSED, ANSWER_NONE };

/* One attempt; after ANSWER_NONE the next one goes to another host. The values end with NULL. */
static enum answer ask(struct holder *h, const char *sql, const char *const *values, int64_t patience_ms)
{
	const char *sqlstate;
	int count = 0;

	while (values[count] != nullptr)
		count++;
	PQclear(h->result);
	h->result = nullptr;
	h->is_usable = h->is_usable || reconnect(h, clock_now_ms() + patience_ms);
	h->is_usable = h->is_usable && PQsendQueryParams(h->conn, sql, count, nullptr, values, nullptr, nullptr, 0) == 1;
	h->is_usable = h->is_usable && receive(h, clock_now_ms() + patience_ms);
	if (!h->is_usable)
		return ANSWER_NONE;

	sqlstate = PQresultErrorField(h->result, PG_DIAG_SQLSTATE);
	if (PQresultStatus(h->result) == PGRES_COMMAND_OK || PQresultStatus(h->result) == PGRES_TUPLES_OK)
		return ANSWER_OK;
	if (sqlstate == nullptr || str_is_one_of(sqlstate, "57P03|08007")) {
		h->is_usable = false;
		return ANSWER_NONE;
	}
	if (strcmp(sqlstate, LEASE_SQLSTATE_BUSY) == 0)
		return ANSWER_BUSY;
	return strcmp(sqlstate, LEASE_SQLSTATE_LOST) == 0 ? ANSWER_LOST : ANSWER_REFUSED;
}

static int explain(struct holder *h, struct err *e)
{
	PGresult *res = h->result;

	h->result = nullptr;
	if (PQresultErrorField(res, PG_DIAG_SQLSTATE) != nullptr)
		return sql_connection_check(h->sh, res, "", e);
	PQclear(res);
	return err_set(e, ERR_UNREACHABLE, "the store does not answer");
}

/* --- lease run: the steps --- */

/* With its key, the request can be repeated: after a lost answer, and after one that came so late that little of the lease is
 * certain, since the holder has to count from its sending. */
static int acquire(struct holder *h, int64_t wait_until_ms, struct err *e)
{
	char host[HOST_NAME_MAX + 1] = "", label[LEASE_TEXT_SIZE], key[UUID_TEXT_SIZE], ttl[NUMBER_SIZE], wait[NUMBER_SIZE];
	const char *const values[] = {h->name, label, ttl, wait, key, nullptr};

	(void)gethostname(host, sizeof(host) - 1);
	snprintf(label, sizeof(label), "%s:%d", host, (int)getpid());
	snprintf(ttl, sizeof(ttl), "%" PRId64, h->ttl_ms);
	uuid_make(key);
	for (;;) {
		int64_t slice_ms = MIN(MAX(wait_until_ms - clock_now_ms(), 0), WAIT_SLICE_MS);
		enum answer answer;

		snprintf(wait, sizeof(wait), "%" PRId64, slice_ms);
		h->sent_ms = clock_now_ms();
		answer = ask(h, "CALL mha_lease_acquire($1, $2, $3, $4, $5)", values, slice_ms + ANSWER_MS);
		if (answer == ANSWER_OK && clock_now_ms() <= lease_renew_at(h->sent_ms, h->ttl_ms))
			break;
		if (answer == ANSWER_BUSY && clock_now_ms() >= wait_until_ms)
			return err_set(e, ERR_REFUSED, "%s", PQresultErrorField(h->result, PG_DIAG_MESSAGE_PRIMARY));
		if (answer == ANSWER_REFUSED || clock_now_ms() >= wait_until_ms + PATIENCE_MS)
			return explain(h, e);
		if (answer == ANSWER_NONE)
			(void)poll(nullptr, 0, AGAIN_MS);
	}
	STR_COPY(h->token, PQgetvalue(h->result, 0, 0));
	return ERR_OK;
}

/* The command gets half of the holder's margin to exit. */
static struct guard_limits limits_of(const struct holder *h)
{
	int64_t lost_ms = lease_lost_at(h->sent_ms, h->ttl_ms);

	return (struct guard_limits){.term_ms = lost_ms, .kill_ms = (lost_ms + h->sent_ms + h->ttl_ms) / 2};
}

/* Until the command has ended. True: the store has said that the lease is lost. */
static bool renew(struct holder *h, const struct lease_guard *guard)
{
	const char *const values[] = {h->name, h->token, nullptr};
	int64_t renew_ms = lease_renew_at(h->sent_ms, h->ttl_ms);

	while (!wait_fd(guard->fd, POLLIN, renew_ms)) {
		int64_t sent_ms = clock_now_ms();
		enum answer answer = ask(h, "CALL mha_lease_renew($1, $2)", values, MIN(h->ttl_ms / 6, ANSWER_MS));

		if (answer == ANSWER_LOST) {
			lease_guard_set_limits(guard, (struct guard_limits){.term_ms = 0, .kill_ms = limits_of(h).kill_ms});
			return true;
		}
		renew_ms = clock_now_ms() + AGAIN_MS;
		if (answer == ANSWER_OK) {
			h->sent_ms = sent_ms;
			renew_ms = lease_renew_at(sent_ms, h->ttl_ms);
			lease_guard_set_limits(guard, limits_of(h));
		}
	}
	return false;
}

/* After its time to live the lease expires by itself. */
static void release(struct holder *h)
{
	const char *const values[] = {h->name, h->token, nullptr};
	int64_t deadline_ms = MIN(h->sent_ms + h->ttl_ms, clock_now_ms() + PATIENCE_MS);
	enum answer answer;

	while ((answer = ask(h, "CALL mha_lease_release($1, $2)", values, MIN(h->ttl_ms / 6, ANSWER_MS))) == ANSWER_NONE &&
	       clock_now_ms() < deadline_ms)
		(void)poll(nullptr, 0, AGAIN_MS);
	if (answer != ANSWER_OK)
		shell_say("could not release lease %s: it will expire", h->name);
}

static int hold(struct holder *h, struct err *e)
{
	struct guard_outcome outcome;
	struct lease_guard guard;
	bool is_taken_away;

	if (setenv("MHA_LEASE_NAME", h->name, 1) != 0 || setenv("MHA_LEASE_TOKEN", h->token, 1) != 0)
		return err_set(e, ERR_NOMEM, "could not set the command's environment");
	TRY(lease_guard_start(&guard, h->o->program, limits_of(h), e));
	is_taken_away = renew(h, &guard);

	/* Without the guard's word that the group is gone, the lease is left to expire. */
	TRY(lease_guard_finish(&guard, &outcome, e));
	release(h);
	if (is_taken_away)
		return err_set(e, ERR_REFUSED, "lease %s was revoked or has expired, so the command was ended", h->name);
	if (outcome.is_overdue)
		return err_set(e, ERR_REFUSED, "could not renew lease %s in time, so the command was ended", h->name);
	h->sh->exit_code = outcome.exit_code;
	return ERR_OK;
}

int lease_run(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	AUTO(holder_done) struct holder h = {.sh = sh, .o = o, .name = args[0], .is_usable = true};
	uint64_t ttl_ms, wait_ms = o->wait ? INT64_MAX / 2 : 0;

	if (sh->is_prompt)
		return err_set(e, ERR_INVAL, "lease run is not available at the prompt");
	if (o->program == nullptr)
		return err_set(e, ERR_INVAL, "lease run requires NAME -- COMMAND...");
	if (units_time(o->ttl != nullptr ? o->ttl : DEFAULT_TTL, "1s", "1d", &ttl_ms, e) != ERR_OK)
		return err_wrap(e, "--ttl");
	if (o->timeout != nullptr && units_time(o->timeout, "0s", "365d", &wait_ms, e) != ERR_OK)
		return err_wrap(e, "--timeout");
	h.ttl_ms = (int64_t)ttl_ms;

	TRY(sql_connection_open_sqlite(sh, o, &h.conn, e));
	TRY(acquire(&h, clock_now_ms() + (int64_t)wait_ms, e));
	return hold(&h, e);
}
