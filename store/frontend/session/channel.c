#include "store/frontend/session/channel.h"

#include "store/frontend/session/local.h"
#include "store/frontend/session/session.h"
#include "store/frontend/work/service.h"
#include "store/frontend/work/work_frame.h"

#include <stdlib.h>
#include <string.h>

#define NAME_MAX_BYTES    63 /* PostgreSQL's limits */
#define PAYLOAD_MAX_BYTES 7999
#define LIST_MAX          1000 /* a session's channels, and a transaction's notifications */

/* A subscription or a notification. */
struct channel_message {
	struct channel_message *next;
	struct session *s;
	struct work *work; /* of a subscription that is in force */
	size_t depth;      /* 1 + the savepoints around the notification */
	struct dq_value params[SERVICE_PARAM_COUNT];
	char channel[NAME_MAX_BYTES + 1];
	char payload[];
};

static bool is_message(const struct channel_message *m, const char *channel, const char *payload)
{
	return strcmp(m->channel, channel) == 0 && strcmp(m->payload, payload) == 0;
}

/* Append it to the list, unless it is there. *ret is NULL then. */
static int add(struct session *s, struct channel_message **list, const char *const text[2], struct channel_message **ret,
               struct sqlerr *e)
{
	size_t count = 0, len = strlen(text[1]);
	struct channel_message *m;

	*ret = NULL;
	if (text[0][0] == '\0' || strlen(text[0]) > NAME_MAX_BYTES)
		return sqlerr_set(e, "22023", "channel name must be 1 to %d bytes long", NAME_MAX_BYTES);
	for (; *list != NULL; list = &(*list)->next, count++)
		if (is_message(*list, text[0], text[1]))
			return ERR_OK;
	if (count >= LIST_MAX)
		return sqlerr_set(e, "54000",
		                  "too many channels or queued notifications (maximum %d): use UNLISTEN, or commit sooner",
		                  LIST_MAX);
	m = *ret = *list = mem_alloc(sizeof(*m) + len + 1);
	m->s = s;
	m->depth = s->command.savepoint_count + 1;
	STR_COPY(m->channel, text[0]);
	str_copy(m->payload, len + 1, text[1]);
	m->params[SERVICE_OWNER] = (struct dq_value){DQ_INTEGER, .u.i = s->owner_id};
	m->params[SERVICE_NAME] = (struct dq_value){DQ_TEXT, .u.s = {m->channel, strlen(m->channel)}};
	m->params[SERVICE_NUMBER] = (struct dq_value){DQ_INTEGER, .u.i = s->pid};
	m->params[SERVICE_ARGUMENT] = (struct dq_value){DQ_TEXT, .u.s = {m->payload, len}};
	return ERR_OK;
}

static struct work *subscribe(struct channel_message *m, work_cb cb)
{
	struct work_stmt st = {.sql = SERVICE_LISTEN,
	                       .params = m->params,
	                       .param_count = SERVICE_PARAM_COUNT,
	                       .returns_rows = true,
	                       .is_readonly = true};
	struct work_for who = exec_who(m->s);

	who.is_stale = false;
	return work_read(&who, &st, cb, m);
}

/* --- listening --- */

static void terminate(struct session *s, const char *sqlstate, const char *reason)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "terminating connection because notifications may have been lost: %s", reason);
	sqlerr_hint(&e, "Reconnect and LISTEN again.");
	s->protocol->end(s, &e);
}

static void receive(struct session *s, const struct dq_value *row)
{
	if (row[SERVICE_NAME].type != DQ_TEXT || row[SERVICE_ARGUMENT].type != DQ_TEXT)
		return;
	if (notify_add(s, (int32_t)row[SERVICE_NUMBER].u.i, row[SERVICE_NAME].u.s.data, row[SERVICE_ARGUMENT].u.s.data))
		notify_idle(s);
	else
		terminate(s, "54000", "the client does not read them");
}

static void listen_cb(void *arg, const struct work_result *r)
{
	struct channel_message *m = arg;
	struct session *s = m->s;

	if (m->work == NULL && !r->is_last) {
		m->work = s->op.work;
		s->op.work = NULL;
		local_finish(s, "LISTEN");
	} else if (m->work == NULL) {
		s->op.work = NULL;
		channel_unlisten(s, m->channel);
		exec_fail_work(s, r);
	} else if (r->is_last) {
		m->work = NULL;
		terminate(s, "57P01", "the store's leader changed or is unreachable");
	} else if (r->row_count == 1 && r->column_count == SERVICE_PARAM_COUNT) {
		receive(s, r->values);
	}
}

void channel_listen(struct session *s, const char *channel)
{
	struct sqlerr e = SQLERR_INIT;
	struct channel_message *m;

	if (add(s, &s->channels.subscriptions, (const char *[]){channel, ""}, &m, &e) != ERR_OK)
		exec_finish(s, &e);
	else if (m == NULL)
		local_finish(s, "LISTEN");
	else
		s->op.work = subscribe(m, listen_cb);
}

void channel_unlisten(struct session *s, const char *channel)
{
	struct channel_message **link = &s->channels.subscriptions, *m;

	while ((m = *link) != NULL) {
		if (channel != NULL && strcmp(m->channel, channel) != 0) {
			link = &m->next;
			continue;
		}
		*link = m->next;
		work_abandon(m->work);
		free(m);
		if (channel != NULL)
			return; /* it may have pointed into m */
	}
}

/* --- notifying --- */

int channel_notify(void *arg, const char *channel, const char *payload, struct sqlerr *e)
{
	struct session *s = arg;
	struct channel_message *m;

	if (notify_is_reserved(channel))
		return sqlerr_set(e, "42501", "permission denied: only the store notifies channel \"%s\"", channel);
	if (strlen(payload) > PAYLOAD_MAX_BYTES)
		return sqlerr_set(e, "22023", "payload string too long");
	if (s->tx == TX_NONE) /* only a commit sends it */
		s->tx = TX_IMPLICIT;
	return add(s, &s->channels.queued, (const char *[]){channel, payload}, &m, e);
}

void channel_put_queued(const struct session *s, struct buf *list)
{
	for (const struct channel_message *m = s->channels.queued; m != NULL; m = m->next)
		work_frame_put_values(list, m->params, SERVICE_PARAM_COUNT);
}

static void notify_sender(const struct channel_message *m)
{
	const struct channel_message *own;

	for (own = m->s->channels.subscriptions; own != NULL; own = own->next)
		if (strcmp(own->channel, m->channel) == 0)
			(void)notify_add(m->s, m->s->pid, m->channel, m->payload); /* LIST_MAX of them fit */
}

void channel_unwind(struct session *s, size_t depth, bool is_kept)
{
	struct channel_message **link = &s->channels.queued, *m;

	while ((m = *link) != NULL) {
		if (m->depth <= depth || (is_kept && depth > 0)) {
			m->depth = m->depth < depth ? m->depth : depth;
			link = &m->next;
			continue;
		}
		*link = m->next;
		if (is_kept)
			notify_sender(m);
		free(m);
	}
}
