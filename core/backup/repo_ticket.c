#include "core/backup/repo_ticket.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <stdlib.h>
#include <string.h>

#define COMMIT_MS  5000
#define KEPT_MAX   16  /* after a stored batch: a deposed worker may still complete an upload */
#define ISSUED_MAX 512 /* until the next one, any of them may be in the newest manifest */

struct pending_ticket {
	struct repo_subject *subject;
	json_t *ticket;
};

static json_t *newest(const struct repo_subject *s)
{
	const json_t *issued = json_object_get(s->tickets, "issued");

	return json_array_get(issued, json_array_size(issued) - 1);
}

static void committed(void *arg, const struct store_answer *got)
{
	struct pending_ticket *p = arg;

	if (p->subject->ticket_state == TICKET_SAVING && newest(p->subject) == p->ticket)
		p->subject->ticket_state = got->outcome == STORE_DONE ? TICKET_READY : TICKET_UNSAVED;
	json_decref(p->ticket);
	free(p);
}

static void issue(struct repo_subject *s)
{
	json_t *issued = json_object_get(s->tickets, "issued");
	char ticket[17];

	random_hex(8, ticket);
	json_array_append_new(issued, json_string(ticket));
	if (json_array_size(issued) > ISSUED_MAX)
		json_array_remove(issued, 0);
	s->ticket_state = TICKET_UNSAVED;
}

int64_t repo_ticket_abandoned(const struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	const char *node = object_text(s->tickets, "node");
	int64_t history = object_number(s->tickets, "history");

	if (g == NULL || node[0] == '\0' || s->state.origin != NULL || group_awaits_restore(g))
		return REPO_NO_HISTORY;
	if (history != (int64_t)g->history && (g->source == SOURCE_EMPTY || strcmp(node, node_name(g->primary)) != 0))
		return history;
	return object_number(s->tickets, "abandoned");
}

static void note_writer(struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);

	if (g != NULL)
		json_object_update_new(s->tickets, json_pack("{s:I,s:I,s:s}", "abandoned", (json_int_t)repo_ticket_abandoned(s),
		                                             "history", (json_int_t)g->history, "node", node_name(g->primary)));
}

bool repo_ticket_is_ready(struct repo_subject *s)
{
	struct pending_ticket *p;
	struct buf sql = {0};

	if (s->is_in_init || !node_is_controller())
		return false;
	if (s->ticket_state == TICKET_NONE)
		issue(s);
	if (s->ticket_state != TICKET_UNSAVED)
		return s->ticket_state == TICKET_READY;
	p = mem_alloc(sizeof *p);
	*p = (struct pending_ticket){s, json_incref(newest(s))};
	s->ticket_state = TICKET_SAVING;
	note_writer(s);
	txn_begin(&sql);
	repo_put_tickets(&sql, s);
	txn_commit(&sql, COMMIT_MS, committed, p);
	return false;
}

/* A takeover's ticket is the token of its settings. */
void repo_ticket_add(const struct repo_subject *s, json_t *order)
{
	json_t *tickets = json_copy(json_object_get(s->tickets, "issued"));

	json_array_append(tickets, json_object_get(s->tickets, "stored"));
	json_array_append(tickets, json_object_get(repo_settings(), "token"));
	json_object_set_new(order, "tickets", tickets);
	json_object_set(order, "ticket", newest(s));
}

void repo_ticket_spend(struct repo_subject *s, const json_t *answer)
{
	json_t *issued = json_object_get(s->tickets, "issued");

	/* Unused tickets must not displace those of earlier manifests, which count if the newest one is lost. */
	if (s->ticket_state == TICKET_READY && !json_equal(newest(s), json_object_get(answer, "ticket")) &&
	    clock_now_ms() >= s->quiet_ms)
		json_array_remove(issued, json_array_size(issued) - 1);
	while (json_array_size(issued) > KEPT_MAX)
		json_array_remove(issued, 0);
	json_object_set(s->tickets, "stored", json_object_get(answer, "ticket"));
	s->ticket_state = TICKET_NONE;
}
