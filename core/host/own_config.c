#include "core/host/own_config.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/replication_auth.h"
#include "core/host/helpers.h"
#include "core/host/member.h"
#include "core/node/child_sock.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/node/save_later.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <uthash.h>

#define BUSY_MS 200 /* before an mha-dbd that was busy is asked again */

/* What a controller wants to know of an mha-dbd, or wants it to do. */
struct question {
	STAILQ_ENTRY(question) link;
	uint64_t id;
	int from;
	int32_t drain_ms;
	enum dbd_msg_type type;
	char *candidate;   /* DBD_CONFIG_TRY: the document; owned */
	int64_t until_ms;  /* the controller has given up by then */
	own_config_cb *cb; /* this node's own question about an adoption; NULL: a controller's */
	void *arg;
};

/* It outlives its instance, since a file may still be being saved. */
struct own_config {
	UT_hash_handle hh;
	char group[NAME_SIZE];
	STAILQ_HEAD(, question) questions; /* one at a time: the first has its turn */
	uint32_t seq;                      /* of its request to mha-dbd; 0: none is out */
	int64_t again_ms;
	bool is_saving, is_saving_candidate, is_saving_auth;
};

static struct {
	uint64_t generation; /* of the newest controller that sent a document */
	struct own_config *by_group;
} own_configs;

static void drop_first(struct own_config *own, int code, const char *text)
{
	struct question *q = STAILQ_FIRST(&own->questions);
	struct err e = ERR_INIT;

	STAILQ_REMOVE_HEAD(&own->questions, link);
	own->seq = 0;
	if (q->cb != NULL && (code == ERR_REFUSED || code == ERR_INVAL))
		(void)err_set(&e, ERR_REFUSED, "cannot adopt the database of group %s: %s", own->group, text);
	if (q->cb != NULL)
		q->cb(q->arg, &e);
	free(q->candidate);
	free(q);
}

static struct own_config *find_group(const char *group)
{
	struct own_config *own;

	HASH_FIND_STR(own_configs.by_group, group, own);
	if (own != NULL)
		return own;
	own = mem_alloc(sizeof *own);
	str_copy(own->group, sizeof own->group, group);
	STAILQ_INIT(&own->questions);
	HASH_ADD_STR(own_configs.by_group, group, own);
	return own;
}

static struct own_config *find(const json_t *frame)
{
	const char *group = object_text(frame, "group");

	return config_find_instance(this_node->config, group) != NULL ? find_group(group) : NULL;
}

/* Its group is the server's, by the directory. */
static void save(struct own_config *own, const char *name, const char *text, save_later_cb cb)
{
	char path[600];

	snprintf(path, sizeof path, "%s/config/%s/%s", this_node->config->state_dir, own->group, name);
	save_later(this_node->loop, path, text, 0640, cb, own);
}

static uint32_t tell_dbd(const struct own_config *own, enum dbd_msg_type type, int32_t drain_ms)
{
	const struct config_instance *inst = config_find_instance(this_node->config, own->group);
	const struct heartbeat *hb = host_agent() != NULL ? agent_heartbeat(host_agent()) : NULL;
	struct dbd_msg m = {.version = DBD_MSG_VERSION, .type = (uint16_t)type, .seq = helpers_next_seq()};
	size_t i;

	if (type == DBD_STOP) {
		m.mode = DBD_STOP_RESTART;
		m.drain_ms = drain_ms;
	}
	/* An order of an older epoch would be refused; this one orders nothing, so the newest that is seen here will do. */
	for (i = 0; hb != NULL && i < hb->report_count; i++)
		if (strcmp(hb->reports[i].group, own->group) == 0)
			m.epoch = hb->reports[i].epoch;
	return inst != NULL && child_sock_send(helpers_dbd((int)(inst - this_node->config->instances))->sock, &m) ? m.seq : 0;
}

static void saved(struct own_config *own, const struct err *e)
{
	if (e->code != ERR_OK)
		log_error("config", "could not save the configuration of group %s: %s", own->group, e->text);
	else
		(void)tell_dbd(own, DBD_CONFIG, 0);
}

void own_config_changed(const char *group)
{
	(void)tell_dbd(find_group(group), DBD_CONFIG, 0);
}

static void document_saved(void *arg, const struct err *e)
{
	struct own_config *own = arg;

	own->is_saving = false;
	saved(own, e);
}

static void auth_saved(void *arg, const struct err *e)
{
	struct own_config *own = arg;

	own->is_saving_auth = false;
	saved(own, e);
}

/* The controller sends it again until it is in force: one that comes while another is being written is not missed. */
static void take_document(const json_t *frame, bool is_auth)
{
	struct own_config *own = find(frame);
	const char *text = json_string_value(json_object_get(frame, "text"));
	uint64_t generation = (uint64_t)object_number(frame, "generation");
	bool *is_saving;

	if (own == NULL || text == NULL || generation < own_configs.generation)
		return;
	own_configs.generation = generation;
	is_saving = is_auth ? &own->is_saving_auth : &own->is_saving;
	if (*is_saving)
		return;
	*is_saving = true;
	save(own, is_auth ? REPLICATION_AUTH_FILE : "current", text, is_auth ? auth_saved : document_saved);
}

static void answer(int node, uint64_t id, int code, const char *text)
{
	AUTO(free_local) char *utf8 = str_utf8(text);

	outbox_send_object(node, json_pack("{s:s,s:I,s:i,s:s}", "t", "config-tried", "id", (json_int_t)id, "code", code, "text",
	                                   utf8));
}

/* --- questions --- */

static void begin_turn(struct own_config *own);

static void end_turn(struct own_config *own, int code, const char *text)
{
	const struct question *q = STAILQ_FIRST(&own->questions);

	if (code == ERR_CONFIG) /* not part of the peer protocol */
		code = ERR_IO;
	if (q->cb == NULL)
		answer(q->from, q->id, code, text);
	drop_first(own, code, text);
	begin_turn(own);
}

static void ask_dbd(struct own_config *own)
{
	const struct question *q = STAILQ_FIRST(&own->questions);

	own->seq = tell_dbd(own, q->type, q->drain_ms);
	if (own->seq == 0)
		end_turn(own, ERR_UNREACHABLE, "its mha-dbd is unavailable");
}

static void candidate_saved(void *arg, const struct err *e)
{
	struct own_config *own = arg;

	own->is_saving_candidate = false;
	if (e->code != ERR_OK)
		end_turn(own, (int)e->code, e->text);
	else
		ask_dbd(own);
}

static void begin_turn(struct own_config *own)
{
	const struct question *q;

	while ((q = STAILQ_FIRST(&own->questions)) != NULL && clock_now_ms() > q->until_ms)
		drop_first(own, ERR_TIMEOUT, "its mha-dbd did not answer");
	if (q == NULL)
		return;
	own->is_saving_candidate = q->candidate != NULL;
	if (own->is_saving_candidate)
		save(own, "candidate", q->candidate, candidate_saved);
	else
		ask_dbd(own);
}

/* Verbs of failover go first: while one runs, a question waits. An answer that never comes is forgotten. */
void own_configs_tick(void)
{
	int64_t now = clock_now_ms();
	struct own_config *own;

	for (own = own_configs.by_group; own != NULL; own = own->hh.next) {
		const struct question *q = STAILQ_FIRST(&own->questions);

		if (q == NULL || own->is_saving_candidate)
			continue;
		if (now > q->until_ms)
			begin_turn(own);
		else if (own->seq == 0 && now >= own->again_ms)
			ask_dbd(own);
	}
}

/* It waits for those before it, which may be another operator's, or the same one from the controller before. */
static void take_question(int node, const json_t *frame, enum dbd_msg_type type)
{
	struct own_config *own = find(frame);
	const char *text = json_string_value(json_object_get(frame, "text"));
	uint64_t id = (uint64_t)object_number(frame, "id");
	bool is_try = type == DBD_CONFIG_TRY;
	struct question *q;

	if (own == NULL || (is_try && text == NULL)) {
		answer(node, id, ERR_NOTFOUND, "this node has no instance of the group in its node.yaml");
		return;
	}
	q = mem_alloc(sizeof *q);
	*q = (struct question){.id = id,
	                       .from = node,
	                       .type = type,
	                       .drain_ms = (int32_t)object_number(frame, "drain"),
	                       .candidate = is_try ? mem_strdup(text) : NULL,
	                       .until_ms = clock_now_ms() + (is_try ? GROUP_TRY_MS : GROUP_RESTART_MS)};
	STAILQ_INSERT_TAIL(&own->questions, q, link);
	if (q == STAILQ_FIRST(&own->questions))
		begin_turn(own);
}

void own_config_check_adoption(const char *group, own_config_cb cb, void *arg)
{
	struct own_config *own = find_group(group);
	struct question *q = mem_alloc(sizeof *q);

	*q = (struct question){.type = DBD_CHECK_ADOPTION,
	                       .until_ms = clock_now_ms() + GROUP_ADOPTION_MS,
	                       .cb = cb,
	                       .arg = arg};
	STAILQ_INSERT_TAIL(&own->questions, q, link); /* the next tick sends it */
}

void own_config_frame(int node, const char *type, const json_t *frame)
{
	/* A primary is only stopped: the controller notices and has it brought up again, with a lease. */
	enum dbd_msg_type restart = json_is_true(json_object_get(frame, "stop")) ? DBD_STOP : DBD_RESTART;

	if (json_is_true(json_object_get(frame, "checkpoint")))
		restart = DBD_CHECKPOINT;
	if (strcmp(type, "config") == 0 || strcmp(type, "config-auth") == 0)
		take_document(frame, strcmp(type, "config-auth") == 0);
	else if (strcmp(type, "config-try") == 0)
		take_question(node, frame, DBD_CONFIG_TRY);
	else if (strcmp(type, "config-restart") == 0)
		take_question(node, frame, restart);
}

void own_config_dbd(int index, const struct dbd_msg *m)
{
	struct own_config *own;
	struct question *q;
	const char *colon = m->rc != ERR_OK ? strstr(m->text, ": ") : NULL; /* the verb's name stands before it */

	if (m->type != DBD_REPLY && !m->report.is_progressing)
		return;
	own = find_group(this_node->config->instances[index].group);
	q = STAILQ_FIRST(&own->questions);
	if (own->seq != 0 && q != NULL && q->type == m->report.verb && m->report.is_progressing)
		q->until_ms = clock_now_ms() + GROUP_RESTART_MS;
	if (m->type != DBD_REPLY || own->seq == 0 || m->seq != own->seq)
		return;
	own->seq = 0;
	own->again_ms = clock_now_ms() + BUSY_MS;
	if (m->rc == ERR_OK && q != NULL && q->type == DBD_CHECKPOINT) { /* it has shortened the shutdown */
		q->type = DBD_STOP;
		q->until_ms = clock_now_ms() + GROUP_RESTART_MS + q->drain_ms;
		ask_dbd(own);
	} else if (!dbd_msg_is_busy(m)) {
		end_turn(own, m->rc, colon != NULL ? colon + 2 : m->text);
	}
}
