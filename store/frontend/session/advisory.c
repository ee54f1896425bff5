#include "store/frontend/session/advisory.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/session/session.h"
#include "store/frontend/work/service.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#define LOCKS_MAX 1000 /* of one session: the leader searches a list */

/* One key in one mode. */
struct advisory_lock {
	UT_hash_handle hh;
	char id[SHADOW_LOCK_KEY_SIZE + 1]; /* the mode, then the key */
	struct session *s;
	struct shadow_lock call; /* that asked for it */
	struct dq_value params[SERVICE_PARAM_COUNT];
	struct work *work;
	unsigned session_count; /* each lock call needs its own unlock */
	size_t tx_depth;        /* 1 + the savepoints around the transaction's first call; 0: not held by the transaction */
};

static void release_if_unused(struct advisory_lock *l)
{
	if (l->session_count > 0 || l->tx_depth > 0)
		return;
	/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference,clang-analyzer-unix.Malloc): l is in the table */
	HASH_DEL(l->s->advisory.held, l);
	work_abandon(l->work);
	free(l);
}

static void hold(struct advisory_lock *l, const struct shadow_lock *call)
{
	if (!call->is_transactional)
		l->session_count++;
	else if (l->tx_depth == 0)
		l->tx_depth = l->s->command.savepoint_count + 1;
}

static void record(struct advisory *a, bool result)
{
	buf_add(&a->results, result ? "t" : "f", 1);
}

static void lose(struct advisory_lock *l)
{
	struct session *s = l->s;
	struct sqlerr e = SQLERR_INIT;

	l->work = NULL;
	sqlerr_set(&e, "57P01", "terminating connection because its advisory lock was lost with the store's leader");
	sqlerr_hint(&e, "Reconnect and acquire the lock again.");
	s->protocol->end(s, &e);
}

static void answer_cb(void *arg, const struct work_result *r)
{
	struct advisory_lock *l = arg;
	struct session *s = l->s;
	struct advisory *a = &s->advisory;
	bool is_granted = !r->is_last, is_try = l->call.is_try;

	if (l != a->pending) {
		lose(l);
		return;
	}
	a->pending = NULL;
	if (is_granted) {
		l->work = s->op.work;
		hold(l, &l->call);
		HASH_ADD_STR(a->held, id, l);
	} else {
		free(l);
	}
	s->op.work = NULL;
	if (r->error != NULL && !(is_try && strcmp(r->error->sqlstate, "55P03") == 0)) {
		exec_fail_work(s, r);
		return;
	}
	record(a, is_granted);
	a->replayed = 0;
	a->again(s);
}

bool advisory_wait(struct session *s, void (*again)(struct session *s))
{
	struct advisory_lock *l = s->advisory.pending;
	struct work_stmt st = {.sql = SERVICE_LOCK,
	                       .param_count = SERVICE_PARAM_COUNT,
	                       .returns_rows = true,
	                       .is_readonly = true};
	struct work_for who = exec_who(s);
	int64_t flags;

	if (l == NULL)
		return false;
	flags = (l->call.is_shared ? SERVICE_SHARED : 0) | (l->call.is_try ? SERVICE_TRY : 0) |
	        (s->tx_may_block ? SERVICE_BLOCKS_WRITERS : 0);
	l->params[SERVICE_OWNER] = (struct dq_value){DQ_INTEGER, .u.i = s->owner_id};
	l->params[SERVICE_NAME] = (struct dq_value){DQ_TEXT, .u.s = {l->call.key, strlen(l->call.key)}};
	l->params[SERVICE_NUMBER] = (struct dq_value){DQ_INTEGER, .u.i = flags};
	l->params[SERVICE_ARGUMENT] = (struct dq_value){DQ_INTEGER, .u.i = settings_get_ms(&s->settings, "lock_timeout")};
	st.params = l->params;
	st.client.pid = s->pid;
	who.is_stale = false;
	s->advisory.again = again;
	s->op.work = work_read(&who, &st, answer_cb, l);
	return true;
}

static bool unlock(struct session *s, struct advisory_lock *l, const struct shadow_lock *call)
{
	struct sqlerr e = SQLERR_INIT;

	if (l != NULL && l->session_count > 0) {
		l->session_count--;
		release_if_unused(l);
		return true;
	}
	sqlerr_set(&e, "01000", "you don't own a lock of type %s", call->is_shared ? "ShareLock" : "ExclusiveLock");
	settings_warn(&s->settings, &e, &s->out);
	return false;
}

static void unlock_all(struct session *s)
{
	struct advisory_lock *l, *next;

	HASH_ITER(hh, s->advisory.held, l, next) {
		l->session_count = 0;
		release_if_unused(l);
	}
}

int advisory_call(void *arg, const struct shadow_lock *call, bool *ret, struct sqlerr *e)
{
	struct session *s = arg;
	struct advisory *a = &s->advisory;
	struct advisory_lock *l;
	char id[sizeof(l->id)];

	if (a->replayed < a->results.len) {
		*ret = a->results.data[a->replayed++] == 't';
		return ERR_OK;
	}
	snprintf(id, sizeof(id), "%c%s", call->is_shared ? 's' : 'x', call->key);
	HASH_FIND_STR(a->held, id, l);
	*ret = true;
	if (call->action == SHADOW_UNLOCK_ALL) {
		unlock_all(s);
	} else if (call->action == SHADOW_UNLOCK) {
		*ret = unlock(s, l, call);
	} else if (l != NULL) {
		hold(l, call);
	} else if (HASH_COUNT(a->held) >= LOCKS_MAX) {
		return sqlerr_set(e, "54000", "a session cannot hold more than %d advisory locks: release some first",
		                  LOCKS_MAX);
	} else {
		l = a->pending = mem_alloc(sizeof(*l));
		l->s = s;
		l->call = *call;
		STR_COPY(l->id, id);
		return sqlerr_set(e, "55P03", "waiting for an advisory lock");
	}
	record(a, *ret);
	a->replayed++;
	return ERR_OK;
}

void advisory_begin_statement(struct session *s)
{
	buf_clear(&s->advisory.results);
	s->advisory.replayed = 0;
}

void advisory_unwind(struct session *s, size_t depth, bool is_kept)
{
	struct advisory_lock *l, *next;

	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a lock that is freed has left the table */
	HASH_ITER(hh, s->advisory.held, l, next) {
		if (l->tx_depth <= depth)
			continue;
		l->tx_depth = is_kept ? depth : 0;
		release_if_unused(l);
	}
}

void advisory_release_all(struct session *s)
{
	unlock_all(s);
	advisory_unwind(s, 0, false);
	free(s->advisory.pending); /* its work is the operation's */
	s->advisory.pending = NULL;
	buf_done(&s->advisory.results);
}
