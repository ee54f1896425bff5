/* One subscription: a thread with a session of its own, which calls the application back. When the session is lost it finds
 * another host and goes on behind what was told last. */
#ifndef CLIENT_SUBSCRIPTION_H
#define CLIENT_SUBSCRIPTION_H

#include "core/base/str.h"
#include "store/client/internal.h"
#include "store/client/role_events.h"

#include <jansson.h>

/* What it follows. All run in the subscription's thread but the first attach, which runs before there is one. */
struct feed {
	/* Listen on a new session; the first time find out where to begin. */
	int (*attach)(struct mha_subscription *s, int64_t deadline_ms);
	/* Tell what was missed. False: the session is lost. */
	bool (*catch_up)(struct mha_subscription *s);
	/* A notification. False: something is missing, catch up. */
	bool (*notice)(struct mha_subscription *s, const json_t *o);
	/* The user may no longer use the database: mha_errmsg says so. NULL: keep trying. */
	void (*denied)(struct mha_subscription *s);
	/* Its news come before a new leader has its lease, while nobody can log in: a second session stands by. */
	bool has_spare;
};

struct mha_subscription {
	struct mha *mha;
	const struct feed *feed;
	mha_event_cb cb;
	void *arg;
	char name[33];    /* of the subscriber */
	unsigned kinds;   /* bits; 0: all */
	bool tells_roles; /* role_events.h */
	char table[256];

	pid_t pid; /* of the process that has the thread */
	pthread_t thread;
	int wake_fd;             /* readable: look again */
	pthread_mutex_t lock;    /* of what follows; never held while the application runs */
	struct session *session; /* NULL: lost */
	bool is_ending;
	int64_t last;    /* told, or of no interest: event or revision */
	int64_t prepare; /* event that a switchover waits for; 0: none */

	/* of the thread */
	struct session *spare;   /* logged in at another host, and idle; NULL: none */
	int64_t spare_at_ms;     /* not looked for before */
	unsigned spare_failures; /* in a row */
	int64_t cut_off_ms;      /* then the roles are told as unknown, unless a leader is heard before; 0: not due */
	int64_t election_ms;     /* the longest that an ordinary one takes; 0: not known yet */
	struct role_events roles;
	bool is_begun;      /* there is a last */
	json_t *first;      /* events that somebody must acknowledge, as they were at the beginning; owned */
	json_t *commit;          /* changes of rows whose commit is not complete yet; owned */
	struct buf told;    /* tables of revision `last` that were told (store/dq/names.h) */
	bool is_whole_told; /* all of them */
};

/* Starts it; the first session is made before this returns. s: taken, also on failure. *ret: returned, mha_unsubscribe. */
int subscription_start(struct mha_subscription *s, struct mha *m, mha_subscription **ret) MUST_USE;

/* One statement on its session, whoever else uses that. *ret (may be NULL): returned, PQclear. */
int subscription_do(struct mha_subscription *s, const char *sql, int64_t deadline_ms, PGresult **ret) MUST_USE;

/* Asks the session's node whether it knows a leader. */
int subscription_has_leader(struct mha_subscription *s, int64_t deadline_ms, bool *ret) MUST_USE;

/* In limit_ms, or sooner if the application must be told of lost roles by then. */
int64_t subscription_deadline(const struct mha_subscription *s, int64_t limit_ms);

bool subscription_wants(const struct mha_subscription *s, int kind);
void subscription_tell(struct mha_subscription *s, const mha_event *e);

/* For its own thread: no callback follows, and the thread ends. */
void subscription_end(struct mha_subscription *s);
bool subscription_is_ending(struct mha_subscription *s) MUST_USE;

#endif
