/* mha-pgbouncer: pauses PgBouncer while a group switches over. See docs/pgbouncer.md. */
#include "contrib/pgbouncer/console.h"
#include "contrib/pgbouncer/watchdog.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/option.h"
#include "core/base/str.h"
#include "core/base/units.h"
#include "store/client/mha4rdb.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sysexits.h>
#include <unistd.h>

#define PAUSE_WAIT_MS 5000  /* for open transactions; later events wait meanwhile */
#define PAUSE_MAX_MS  90000 /* PgBouncer disconnects clients that have waited for 120 s */
#define LOOK_MS       500

static const char usage[] =
        "usage: mha-pgbouncer --group NAME [OPTION]...\n"
        "Pauses PgBouncer while the group switches over.\n"
        "  --cluster OPTIONS     \"hosts=n1,n2,n3 user=...\": the nodes, not a VIP (default: $MHA_CLUSTER)\n"
        "  --pgbouncer CONNINFO  PgBouncer's admin console (default: $MHA_PGBOUNCER)\n"
        "  --database NAME       pause only this database of PgBouncer; may be repeated\n"
        "  --timeout DURATION    resume when the cluster has been silent for this long (default: 10s)\n"
        "  --resume              resume PgBouncer and exit\n"
        "  --help, --version\n";

struct subscriber {
	const char *group, *cluster;
	struct console console;
	uint64_t timeout_ms;
	bool is_resume_only;
	int watchdog_fd;
	mha *mha;
	_Atomic(mha_subscription *) subscription;
	_Atomic int64_t paused_ms; /* since when; 0: not paused */
};

static void pause_pooler(struct subscriber *s, int64_t event)
{
	struct err e = ERR_INIT;
	int rc;

	if (!watchdog_tell(s->watchdog_fd, WATCHDOG_ARM))
		return;
	s->paused_ms = clock_now_ms();
	rc = console_pause(&s->console, PAUSE_WAIT_MS, &e);
	if (rc == ERR_OK)
		log_info(s->group, "switchover announced -> paused PgBouncer");
	else
		log_warn(s->group, "could not pause: %s", e.text);
	if (rc == ERR_TIMEOUT) /* transactions are still open: prepare_limit decides how long they get */
		return;
	while (s->subscription == NULL) /* mha_subscribe is about to return */
		usleep(1000);
	if (mha_acknowledge(s->subscription, event) != MHA_OK)
		log_warn(s->group, "could not acknowledge the switchover: %s", mha_errmsg());
}

/* After a failure the watchdog stays armed, and tries again. */
static void resume_pooler(struct subscriber *s, const char *why)
{
	struct err e = ERR_INIT;

	if (atomic_exchange(&s->paused_ms, 0) == 0)
		return;
	if (console_resume(&s->console, &e) != ERR_OK) {
		log_error(s->group, "could not resume: %s", e.text);
		return;
	}
	watchdog_tell(s->watchdog_fd, WATCHDOG_DISARM);
	log_info(s->group, "%s -> resumed PgBouncer", why);
}

static void event_cb(void *arg, const mha_event *event)
{
	struct subscriber *s = arg;
	bool is_ours = strcmp(event->group, s->group) == 0;

	if (event->kind == MHA_EVENT_LOST)
		resume_pooler(s, "events were missed");
	else if (event->kind == MHA_EVENT_PRIMARY && is_ours && event->node[0] != '\0')
		resume_pooler(s, "the group has a primary");
	else if (event->kind == MHA_EVENT_PREPARE && is_ours)
		pause_pooler(s, event->id);
	else if (event->kind == MHA_EVENT_PREPARE && s->subscription != NULL)
		mha_acknowledge(s->subscription, event->id); /* another group's switchover waits for us too */
}

/* NULL: the cluster does not answer. Returned: json_decref. */
static json_t *read_status(const struct subscriber *s)
{
	json_t *status;
	char *text;

	if (mha_status(s->mha, &text) != MHA_OK)
		return NULL;
	status = json_loads(text, 0, NULL);
	mha_free(text);
	return status;
}

/* A primary that restarts in place has no operation until it has stopped. */
static bool is_busy(const json_t *group)
{
	const json_t *restart = json_object_get(group, "restart");

	return json_is_object(json_object_get(group, "operation")) ||
	       (json_is_object(restart) && object_text(restart, "result")[0] == '\0' &&
	        strcmp(object_text(restart, "text"), "planned") != 0);
}

/* A checkpoint may take longer than the timeout, and no event says that it goes on. */
static void extend_pause(const struct subscriber *s)
{
	int64_t paused_ms = s->paused_ms;
	const json_t *group;
	json_t *status;

	if (paused_ms == 0 || clock_now_ms() - paused_ms < LOOK_MS || clock_now_ms() - paused_ms > PAUSE_MAX_MS)
		return;
	status = read_status(s);
	group = object_find(json_object_get(status, "groups"), "name", s->group);
	if (json_is_true(json_object_get(status, "quorum")) && is_busy(group))
		watchdog_tell(s->watchdog_fd, WATCHDOG_EXTEND);
	json_decref(status);
}

/* host: "NAME", "NAME:PORT", "[ADDRESS]:PORT" or an IPv6 address; changed. vip: with its prefix length. */
static bool is_vip(char *host, const char *vip)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *found = NULL;
	bool is_found = false;
	char address[NI_MAXHOST];

	if (host[0] == '[') {
		host++;
		host[strcspn(host, "]")] = '\0';
	} else if (strchr(host, ':') == strrchr(host, ':')) {
		host[strcspn(host, ":")] = '\0';
	}
	if (getaddrinfo(host, NULL, &hints, &found) != 0)
		return false;
	for (const struct addrinfo *a = found; a != NULL && !is_found; a = a->ai_next)
		is_found = getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0 &&
		           strlen(address) == strcspn(vip, "/") && strncasecmp(address, vip, strlen(address)) == 0;
	freeaddrinfo(found);
	return is_found;
}

/* A session through a VIP breaks when the VIP moves, which is when the events matter. */
static int refuse_vip(const char *cluster, const char *vip, struct err *e)
{
	const char *at = strstr(cluster, "hosts");

	for (at = at != NULL ? at + 5 + strspn(at + 5, " ='") : ""; *at != '\0' && strchr(" '", *at) == NULL;) {
		size_t len = strcspn(at, ", '");
		char host[NI_MAXHOST];

		snprintf(host, sizeof host, "%.*s", (int)len, at);
		if (is_vip(host, vip))
			return err_set(e, ERR_INVAL, "%.*s is a VIP: list the addresses of the nodes in hosts", (int)len, at);
		at += len + (at[len] == ',');
	}
	return ERR_OK;
}

static int check_cluster(const struct subscriber *s, struct err *e)
{
	json_t *status = read_status(s);
	const json_t *vips = json_object_get(status, "vips");
	int rc = ERR_OK;

	if (status == NULL)
		rc = err_set(e, ERR_UNREACHABLE, "could not read the cluster's status: %s", mha_errmsg());
	else if (!json_is_true(json_object_get(status, "quorum")))
		rc = err_set(e, ERR_UNREACHABLE, "the cluster has no leader");
	else if (object_find(json_object_get(status, "groups"), "name", s->group) == NULL)
		rc = err_set(e, ERR_INVAL, "group \"%s\" does not exist", s->group);
	for (size_t i = 0; rc == ERR_OK && i < json_array_size(vips); i++)
		rc = refuse_vip(s->cluster, object_text(json_array_get(vips, i), "address"), e);
	json_decref(status);
	return rc;
}

/* Subscribers of the same name acknowledge for each other, so each pooler needs its own. */
static int subscribe(struct subscriber *s, struct err *e)
{
	const unsigned kinds = 1U << MHA_EVENT_PREPARE | 1U << MHA_EVENT_PRIMARY | 1U << MHA_EVENT_LOST;
	mha_subscription *subscription;
	char host[256] = "", name[33];
	int rc = mha_connect(s->cluster, &s->mha);

	if (rc != MHA_OK)
		return err_set(e, rc == MHA_EINVAL ? ERR_INVAL : ERR_UNREACHABLE, "cluster: %s", mha_errmsg());
	if ((rc = check_cluster(s, e)) != ERR_OK)
		return rc;
	gethostname(host, sizeof host - 1);
	host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-")] = '\0';
	snprintf(name, sizeof name, "pgbouncer-%.14s-%06x", host, (unsigned)(clock_now_ns() ^ getpid()) & 0xffffffU);
	if (mha_subscribe(s->mha, name, kinds, 0, event_cb, s, &subscription) != MHA_OK)
		return err_set(e, ERR_UNREACHABLE, "could not subscribe: %s", mha_errmsg());
	s->subscription = subscription;
	log_info(s->group, "subscribed as %s", name);
	return ERR_OK;
}

static int wait_for_end(const struct subscriber *s, int signal_fd, struct err *e)
{
	struct pollfd fds[] = {{signal_fd, POLLIN, 0}, {s->watchdog_fd, POLLIN, 0}};

	while (poll(fds, 2, LOOK_MS) <= 0)
		extend_pause(s);
	return fds[0].revents != 0 ? ERR_OK : err_set(e, ERR_IO, "the watchdog process has ended");
}

/* The first RESUME checks the login and the databases, and ends a pause that a predecessor has left. */
static int run(struct subscriber *s, struct err *e)
{
	sigset_t signals;
	int signal_fd, rc = console_resume(&s->console, e);

	if (rc != ERR_OK || s->is_resume_only)
		return rc;
	if ((rc = watchdog_start(&s->console, (int)s->timeout_ms, &s->watchdog_fd, e)) != ERR_OK)
		return rc;
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	if (sigprocmask(SIG_BLOCK, &signals, NULL) != 0 || (signal_fd = signalfd(-1, &signals, SFD_CLOEXEC)) < 0)
		return err_sys(e, errno, "signalfd");
	if ((rc = subscribe(s, e)) == ERR_OK)
		rc = wait_for_end(s, signal_fd, e);
	mha_shutdown(s->mha);
	mha_unsubscribe(s->subscription);
	resume_pooler(s, "shutting down");
	mha_close(s->mha);
	return rc;
}

static int read_options(struct subscriber *s, int argc, char **argv, struct err *e)
{
	struct console *console = &s->console;
	const char *timeout = NULL;
	const struct option_row rows[] = {
	        {.name = "group", .text = &s->group},
	        {.name = "cluster", .text = &s->cluster},
	        {.name = "pgbouncer", .text = &console->conninfo},
	        {.name = "database", .text = console->databases, .count = &console->database_count, .max = CONSOLE_DATABASES},
	        {.name = "timeout", .text = &timeout},
	        {.name = "resume", .is_given = &s->is_resume_only},
	        {.name = "help", .letter = 'h', .result = OPTION_HELP},
	        {.name = "version", .result = OPTION_VERSION},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result == OPTION_WRONG)
		return err_set(e, ERR_INVAL, "see mha-pgbouncer --help");
	if (result != OPTION_OK) {
		fputs(result == OPTION_HELP ? usage : "mha-pgbouncer " MHA_VERSION "\n", stdout);
		exit(EXIT_SUCCESS);
	}
	for (size_t i = 0; i < console->database_count; i++)
		if (i == CONSOLE_DATABASES || console->databases[i][0] == '\0')
			return err_set(e, ERR_INVAL, "--database takes a name, at most %d times", CONSOLE_DATABASES);
	if (timeout != NULL && units_time(timeout, "1s", "90s", &s->timeout_ms, e) != ERR_OK)
		return err_wrap(e, "--timeout");
	if (optind < argc)
		return err_set(e, ERR_INVAL, "unexpected argument \"%s\"", argv[optind]);
	if (s->console.conninfo == NULL)
		return err_set(e, ERR_INVAL, "--pgbouncer or MHA_PGBOUNCER is required");
	if (!s->is_resume_only && (s->group == NULL || s->cluster == NULL))
		return err_set(e, ERR_INVAL, "%s is required", s->group == NULL ? "--group" : "--cluster or MHA_CLUSTER");
	return ERR_OK;
}

int main(int argc, char **argv)
{
	struct subscriber s = {.cluster = getenv("MHA_CLUSTER"),
	                       .console.conninfo = getenv("MHA_PGBOUNCER"),
	                       .timeout_ms = 10000};
	struct err e = ERR_INIT;
	int rc = read_options(&s, argc, argv, &e);

	log_init("mha-pgbouncer", "");
	signal(SIGPIPE, SIG_IGN);
	if (rc == ERR_OK)
		rc = run(&s, &e);
	if (rc == ERR_OK)
		return EXIT_SUCCESS;
	fprintf(stderr, "mha-pgbouncer: %s\n", e.text);
	return rc == ERR_INVAL ? EX_CONFIG : EXIT_FAILURE;
}
