/* Finding a host. The attempts race: the host that was good last time begins, each other one joins when those before it have
 * been silent for a moment or have failed. So a dead host, or one whose port is closed by a fence, costs little. Whoever fails
 * is asked again soon: a primary comes up at any moment, whatever the others are still waiting for. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/client/internal.h"
#include "store/frontend/pg/settings.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEAD_START_MS 150
#define ALL_BEGUN_MS  300 /* however many hosts there are */
#define BETTER_MS     250 /* to find a node that has a leader, after one without has let us in */
#define AGAIN_MS      100 /* after a failure */
#define CONNECT_MS    600 /* a fence that opens, or a queue that empties, does not answer the old attempt; then twice as long */
#define LOGIN_MS      4000 /* of one who has taken the connection */
#define OWN_FDS       3    /* polled beside the attempts: the handle's and a detour's */
#define HEARD_MS      4000 /* by then every host has been heard, or will not be */

struct attempt {
	struct lookup *lookup; /* first, if the host has a name; then pg. Both NULL: none runs */
	PGconn *pg;
	PostgresPollingStatusType wants;
	bool is_logging_in;
	bool is_heard;       /* it has failed before */
	int64_t at_ms;       /* it is given up then; none runs: it begins then */
	int64_t patience_ms; /* for the connection */
};

struct race {
	struct mha *mha;
	enum target target;
	const struct detour *detour;        /* NULL: none */
	unsigned count;                     /* of hosts; more may become known meanwhile */
	struct attempt attempts[HOSTS_MAX]; /* by host */
	bool has_answered;                  /* some server has, though not one that we can use */
	bool is_refused;                    /* a server does not accept us: trying again will not help */
	char reason[512];
	PGconn *leaderless; /* a session that no leader has confirmed; it wins unless a better one comes. NULL: none */
	unsigned leaderless_host;
	int64_t settles_ms; /* it wins then */
};

/* libpq has no call for the SQLSTATE of a failed login, but a verbose message has it after the severity, in any language:
 * "FATAL:  28P01: ...". NULL if no server has sent an error. */
static const char *find_sqlstate(const char *text)
{
	while ((text = strstr(text, ":  ")) != NULL) {
		text += strlen(":  ");
		if (strspn(text, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 && text[5] == ':' && text[6] == ' ')
			return text;
	}
	return NULL;
}

static void note_reason(struct race *r, unsigned host, const char *text)
{
	const struct host *h = &r->mha->hosts[host];
	size_t len = strcspn(text, "\n");

	snprintf(r->reason, sizeof r->reason, "%s: %.*s", h->name, (int)len, text);
}

static bool is_refusal(const PGconn *pg)
{
	/* Authorization, an unknown database, a missing privilege or object, an invalid parameter. */
	static const char *const classes[] = {"28", "3D", "42", "22"};
	/* libpq's own objections have no code. */
	static const char *const objections[] = {"does not support SSL", "certificate", "channel binding", "invalid "};
	const char *text = PQerrorMessage(pg), *first = find_sqlstate(text);

	for (const char *code = first; code != NULL; code = find_sqlstate(code))
		for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
			if (strncmp(code, classes[i], 2) == 0)
				return true;
	for (size_t i = 0; first == NULL && i < sizeof objections / sizeof *objections; i++)
		if (strstr(text, objections[i]) != NULL)
			return true;
	return PQconnectionNeedsPassword(pg);
}

/* --- one attempt --- */

static bool is_running(const struct attempt *a)
{
	return a->lookup != NULL || a->pg != NULL;
}

/* libpq would print it to the application's standard error. */
static void ignore_notice(void *arg, const char *message)
{
	(void)arg;
	(void)message;
}

/* What is left open, libpq takes from the environment: PGHOSTADDR, PGOPTIONS and PGTARGETSESSIONATTRS would lead us to another
 * host or change what statements mean. Empty values count only in a string like this one. Who we are and how the host proves
 * who it is (PGPASSFILE, PGSSLMODE) may be said there, but not for the store in this process: it has no certificate and asks
 * for no password. On its socket libpq ignores sslmode; this one agrees with whatever else is said about TLS. */
#define BASIS                                                                                                                  \
	"hostaddr='' options='' target_session_attrs=any client_encoding=UTF8 application_name=mha4rdb "                       \
	"keepalives_idle=1 keepalives_interval=1 keepalives_count=3 tcp_user_timeout=5000"
#define BASIS_HERE    BASIS " requirepeer='' channel_binding=disable gssencmode=disable sslmode=verify-full"
#define BASIS_HERE_16 BASIS_HERE " require_auth='' sslcertmode=allow"
#define BASIS_HERE_18 BASIS_HERE_16 " min_protocol_version=3.0"

const char *session_basis(const struct mha *m)
{
	int version = PQlibVersion();

	if (m->embedded == NULL)
		return BASIS;
	return version < 160000 ? BASIS_HERE : version < 180000 ? BASIS_HERE_16 : BASIS_HERE_18;
}

/* l: where the host is, or NULL: its name says it. */
static PGconn *start(const struct mha *m, enum target target, const struct host *h, const struct lookup *l)
{
	static const char *const roles[TARGETS] = {[TO_PRIMARY] = "primary", [TO_REPLICA] = "standby"};
	const struct options *o = &m->options;
	bool is_group = target == TO_PRIMARY || target == TO_REPLICA;
	const char *const names[] = {"dbname", /* this one is expanded */
	                             "host",
	                             "hostaddr",
	                             "port",
	                             "dbname",
	                             "user",
	                             "password",
	                             "sslmode",
	                             "sslrootcert",
	                             "channel_binding",
	                             "passfile",
	                             "target_session_attrs",
	                             NULL};
	const char *const values[] = {session_basis(m),
	                              l != NULL ? l->names.data : h->name,
	                              l != NULL ? l->addresses.data : NULL,
	                              is_group ? h->group_port : h->port,
	                              is_group ? o->dbname : "config",
	                              is_group ? o->group_user : o->user,
	                              is_group ? o->group_password : o->password,
	                              o->sslmode,
	                              o->sslrootcert,
	                              o->channel_binding,
	                              o->passfile,
	                              roles[target],
	                              NULL};
	PGconn *pg = PQconnectStartParams(names, values, 1);

	if (pg != NULL) {
		PQsetNoticeProcessor(pg, ignore_notice, NULL);
		PQsetErrorVerbosity(pg, PQERRORS_VERBOSE);
	}
	return pg;
}

/* Whoever has not had its turn yet begins now. */
static void end_attempt(struct race *r, unsigned host, int64_t pause_ms)
{
	int64_t now_ms = clock_now_ms();
	struct attempt *a = &r->attempts[host], *next = NULL;

	lookup_end(r->mha, a->lookup);
	a->lookup = NULL;
	PQfinish(a->pg);
	a->pg = NULL;
	a->is_heard = true;
	a->at_ms = now_ms + pause_ms;
	for (unsigned i = 0; i < r->count; i++) {
		struct attempt *other = &r->attempts[i];

		if (!is_running(other) && !other->is_heard && (next == NULL || other->at_ms < next->at_ms))
			next = other;
	}
	if (next != NULL && next->at_ms > now_ms)
		next->at_ms = now_ms;
}

static void dial(struct race *r, unsigned host)
{
	struct attempt *a = &r->attempts[host];

	a->pg = start(r->mha, r->target, &r->mha->hosts[host], a->lookup);
	lookup_end(r->mha, a->lookup);
	a->lookup = NULL;
	a->wants = PGRES_POLLING_WRITING;
	a->is_logging_in = false;
	a->at_ms = clock_now_ms() + a->patience_ms;
	if (a->pg != NULL && PQstatus(a->pg) != CONNECTION_BAD)
		return;
	note_reason(r, host, a->pg != NULL ? PQerrorMessage(a->pg) : "out of memory");
	end_attempt(r, host, AGAIN_MS);
}

/* A name that is looked up has all the time there is: the others do not wait for it. */
static void begin(struct race *r, unsigned host)
{
	struct attempt *a = &r->attempts[host];
	const char *name = r->mha->hosts[host].name;

	if (!lookup_is_needed(name)) {
		dial(r, host);
		return;
	}
	a->lookup = lookup_begin(r->mha, name);
	a->at_ms = INT64_MAX;
	if (r->reason[0] == '\0')
		note_reason(r, host, "host name lookup timed out");
	if (a->lookup == NULL)
		end_attempt(r, host, AGAIN_MS);
}

static void end_lookup(struct race *r, unsigned host)
{
	int rc = r->attempts[host].lookup->rc;

	if (rc == 0) {
		dial(r, host);
		return;
	}
	note_reason(r, host, gai_strerror(rc));
	end_attempt(r, host, AGAIN_MS);
}

/* Its time is up. */
static void judge(struct race *r, unsigned host)
{
	struct attempt *a = &r->attempts[host];

	if (!a->is_logging_in && PQstatus(a->pg) != CONNECTION_STARTED) {
		a->is_logging_in = true;
		a->at_ms = clock_now_ms() + LOGIN_MS;
		return;
	}
	if (!a->is_heard)
		note_reason(r, host, "timed out waiting for a response");
	a->patience_ms *= 2;
	end_attempt(r, host, 0);
}

/* It has refused us, or it has let us in, which its version tells, and is not the primary or the replica that we look for. */
static bool has_answered(const PGconn *pg)
{
	return find_sqlstate(PQerrorMessage(pg)) != NULL || PQparameterStatus(pg, "server_version") != NULL;
}

/* A node that is cut off lets us in as fast as any, but cannot write. The other hosts get their turn now. */
static void set_aside(struct race *r, unsigned host)
{
	struct attempt *a = &r->attempts[host];
	int64_t now_ms = clock_now_ms();

	if (r->leaderless == nullptr) {
		r->leaderless = a->pg;
		r->leaderless_host = host;
		r->settles_ms = now_ms + BETTER_MS;
	} else {
		PQfinish(a->pg);
	}
	*a = (struct attempt){.at_ms = INT64_MAX, .is_heard = true};
	for (unsigned i = 0; i < r->count; i++)
		if (!is_running(&r->attempts[i]) && !r->attempts[i].is_heard)
			r->attempts[i].at_ms = now_ms;
}

/* True: this one is it. */
static bool advance(struct race *r, unsigned host)
{
	struct attempt *a = &r->attempts[host];

	if (a->lookup != NULL) {
		end_lookup(r, host);
		return false;
	}
	a->wants = PQconnectPoll(a->pg);
	if (a->wants == PGRES_POLLING_FAILED) {
		note_reason(r, host, PQerrorMessage(a->pg));
		r->has_answered |= has_answered(a->pg);
		r->is_refused |= r->mha->hosts[host].is_named && is_refusal(a->pg);
		end_attempt(r, host, AGAIN_MS);
		return false;
	}
	if (a->wants != PGRES_POLLING_OK)
		return false;
	if (r->target != TO_STORE || PQparameterStatus(a->pg, SETTING_UNCONFIRMED) == nullptr)
		return true;
	set_aside(r, host);
	return false;
}

/* --- the race --- */

/* Wait for any of them and advance those that can go on. *ret: the winner's host, or HOSTS_MAX. */
static int step(struct race *r, int64_t until_ms, unsigned *ret)
{
	struct mha *m = r->mha;
	struct pollfd fds[HOSTS_MAX + OWN_FDS] = {{.fd = m->closing_fd, .events = POLLIN},
	                                          {.fd = r->detour != NULL ? r->detour->fds[0] : -1, .events = POLLIN},
	                                          {.fd = r->detour != NULL ? r->detour->fds[1] : -1, .events = POLLIN}};
	unsigned hosts[HOSTS_MAX + OWN_FDS], count = OWN_FDS;
	int64_t left = until_ms - clock_now_ms();

	for (unsigned i = 0; i < r->count; i++) {
		const struct attempt *a = &r->attempts[i];

		if (!is_running(a))
			continue;
		hosts[count] = i;
		fds[count].fd = a->lookup != NULL ? a->lookup->done_fd : PQsocket(a->pg);
		fds[count++].events = a->lookup != NULL || a->wants == PGRES_POLLING_READING ? POLLIN : POLLOUT;
	}
	if (poll(fds, count, left > 0 ? (int)left : 0) < 0 && errno != EINTR)
		return fail(MHA_ESYSTEM, "poll failed: %s", strerror(errno));
	if (fds[0].revents != 0)
		return fail(MHA_ECLOSED, "the handle is being closed");
	if (fds[1].revents != 0 || fds[2].revents != 0)
		return MHA_EBUSY;
	for (unsigned i = OWN_FDS; i < count; i++) {
		if (fds[i].revents != 0 && advance(r, hosts[i])) {
			*ret = hosts[i];
			return MHA_OK;
		}
	}
	return MHA_OK;
}

/* Begin and end what is due. Returns when to look again. */
static int64_t turn(struct race *r, int64_t until_ms)
{
	int64_t now_ms = clock_now_ms();

	for (unsigned i = 0; i < r->count; i++) {
		struct attempt *a = &r->attempts[i];

		if (a->pg != NULL && a->at_ms <= now_ms)
			judge(r, i);
		if (!is_running(a) && a->at_ms <= now_ms)
			begin(r, i);
	}
	for (unsigned i = 0; i < r->count; i++)
		until_ms = r->attempts[i].at_ms < until_ms ? r->attempts[i].at_ms : until_ms;
	return until_ms;
}

/* Waiting would not help, and everybody was asked. A replica is a convenience: whoever wants one has the primary to go to.
 * So is a second session, and a better one than that of a node without a leader. */
static bool is_hopeless(const struct race *r, int64_t begun_ms)
{
	bool are_heard = true;

	for (unsigned i = 0; i < r->count; i++)
		are_heard &= r->attempts[i].is_heard;
	return (r->is_refused || r->target == TO_REPLICA || r->detour != NULL || r->leaderless != nullptr) &&
	       (are_heard || clock_now_ms() - begun_ms > HEARD_MS);
}

static int run_race(struct race *r, int64_t deadline_ms, unsigned *ret)
{
	struct mha *m = r->mha;
	int64_t begun_ms = clock_now_ms(), head_start_ms = HEAD_START_MS;
	int rc = MHA_OK, turns = 0;

	if (r->count > 1 + ALL_BEGUN_MS / HEAD_START_MS)
		head_start_ms = ALL_BEGUN_MS / (r->count - 1);
	for (unsigned i = 0; i < r->count; i++) {
		unsigned host = (m->last_good[r->target] + i) % r->count;

		r->attempts[host] = (struct attempt){.at_ms = begun_ms + turns * head_start_ms, .patience_ms = CONNECT_MS};
		if (m->hosts[host].is_gone || (r->detour != NULL && host == r->detour->host))
			r->attempts[host] = (struct attempt){.at_ms = INT64_MAX, .is_heard = true};
		else
			turns++;
	}
	while (rc == MHA_OK && *ret == HOSTS_MAX && clock_now_ms() < deadline_ms && !is_hopeless(r, begun_ms)) {
		rc = step(r, turn(r, deadline_ms), ret);
		if (r->leaderless != nullptr && r->settles_ms < deadline_ms)
			deadline_ms = r->settles_ms;
	}
	if (rc == MHA_OK && *ret == HOSTS_MAX && r->leaderless != nullptr) {
		*ret = r->leaderless_host;
		r->attempts[*ret].pg = r->leaderless;
	} else {
		PQfinish(r->leaderless);
	}
	for (unsigned i = 0; i < r->count; i++) {
		lookup_end(m, r->attempts[i].lookup);
		if (i != *ret)
			PQfinish(r->attempts[i].pg);
	}
	return rc;
}

static int give_up(const struct race *r)
{
	if (r->is_refused || !r->has_answered)
		return fail(MHA_EUNREACHABLE, "could not connect to any host: %s",
		            r->reason[0] != '\0' ? r->reason : "timed out waiting for a response");
	return fail(MHA_ENOLEADER, "hosts are reachable, but no %s is available: %s",
	            r->target == TO_REPLICA ? "replica" : "primary", r->reason);
}

static struct session *session_of(const struct race *r, unsigned winner)
{
	struct session *s = mem_alloc(sizeof *s);

	s->mha = r->mha;
	s->pg = r->attempts[winner].pg;
	s->target = r->target;
	s->host = winner;
	PQsetErrorVerbosity(s->pg, PQERRORS_DEFAULT);
	PQsetnonblocking(s->pg, 1);
	return s;
}

int session_open(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret)
{
	struct race r = {.mha = m, .target = target, .count = m->host_count};
	unsigned winner = HOSTS_MAX;
	struct session *s;
	int rc = run_race(&r, deadline_ms, &winner);

	if (rc != MHA_OK)
		return rc;
	if (target == TO_STORE)
		m->is_refused = winner == HOSTS_MAX && r.is_refused;
	if (winner == HOSTS_MAX)
		return give_up(&r);
	s = session_of(&r, winner);
	m->last_good[target] = winner;
	if (target == TO_STORE)
		m->last_good[TO_COPY] = winner;
	rc = target == TO_COPY ? session_do(s, "SET mha.read_consistency = 'stale'", deadline_ms, NULL) : MHA_OK;
	if (rc != MHA_OK) {
		session_free(s);
		return rc;
	}
	*ret = s;
	return MHA_OK;
}

int session_open_second(struct mha *m, const struct detour *d, int64_t deadline_ms, struct session **ret)
{
	struct race r = {.mha = m, .target = TO_STORE, .detour = d, .count = m->host_count};
	unsigned winner = HOSTS_MAX;
	int rc = run_race(&r, deadline_ms, &winner);

	if (rc != MHA_OK)
		return rc;
	if (winner == HOSTS_MAX)
		return give_up(&r);
	*ret = session_of(&r, winner);
	return MHA_OK;
}

void session_free(struct session *s)
{
	if (s == NULL)
		return;
	PQfinish(s->pg);
	free(s);
}
