/* Reading what was committed since some change: the change log and the events. Inside notify_source and feed. */
#ifndef STORE_FRONTEND_NOTIFY_REPLAY_H
#define STORE_FRONTEND_NOTIFY_REPLAY_H

#include "store/db/reader.h"
#include "store/frontend/work/notify_source.h"

/* The last event's id; all events after one. notify_event_at() understands a row of either. */
#define NOTIFY_LAST_EVENT "SELECT coalesce(max(id), 0), NULL FROM event"
/* While nodes of an older build take part, the table has none of the last three columns: then the names mean what stands beside
 * it. */
#define NOTIFY_EVENT_OF(column) "(SELECT " column " FROM event x WHERE x.id = e.id)"
#define NOTIFY_EVENTS                                                                                                          \
	"SELECT e.id, json_object('id', e.id, 'at', at, 'generation', generation, 'group', group_name, 'epoch', epoch,"        \
	" 'rule', rule, 'severity', severity, 'text', text, 'kind', " NOTIFY_EVENT_OF("kind") ", 'node', " NOTIFY_EVENT_OF(    \
	        "node") ", 'must_ack', " NOTIFY_EVENT_OF("must_ack") ") FROM event e, (SELECT 'other' AS kind, '' AS node, 0 " \
	                                                             "AS must_ack) "
#define NOTIFY_NEXT_EVENTS NOTIFY_EVENTS "WHERE e.id > ?1 ORDER BY e.id"
struct change notify_event_at(const struct dq_value *row); /* payload NULL: only its id is known */

struct replay;

struct replay_user {
	notify_tap tap;
	void (*done)(void *arg);
	void *arg;
};

/* Every change after `since`, whole revisions in order, or one that is_lost; then done. *list holds what runs. */
void replay_start(struct replay **list, struct reader *reader, uint64_t since, const struct replay_user *user);

/* End those of this user (NULL: all) without a word. */
void replay_forget(struct replay **list, const void *arg);

#endif
