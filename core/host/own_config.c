#include "core/host/own_config.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/run/control.h"
#include "core/jobs/group_config.h"
#include "core/node/save_later.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define BUSY_MS 200 /* before an mha-dbd that was busy is asked again */

/* What a controller wants to know of an mha-dbd, or wants it to do. */
struct question {
	STAILQ_ENTRY(question) link;
	uint64_t id;
	int from;
	enum dbd_msg_type type;
	char *candidate;  /* DBD_CONFIG_TRY: the document; owned */
	int64_t until_ms; /* the controller has given up by then */
};

struct own_config {
	struct own_configs *all;
	STAILQ_HEAD(, question) questions; /* one at a time: the first has its turn */
	uint32_t seq;                      /* of its request to mha-dbd; 0: none is out */
	int64_t again_ms;
	bool is_saving, is_saving_candidate;
};

struct own_configs {
	struct control *c;
	uint64_t generation; /* of the newest controller that sent a document */
	struct own_config list[AGENT_MAX_INSTANCES];
};

struct own_configs *own_configs_new(struct control *c)
{
	struct own_configs *o = mem_alloc(sizeof *o);
	unsigned i;

	o->c = c;
	for (i = 0; i < AGENT_MAX_INSTANCES; i++) {
		o->list[i].all = o;
		STAILQ_INIT(&o->list[i].questions);
	}
	return o;
}

static void drop_first(struct own_config *own)
{
	struct question *q = STAILQ_FIRST(&own->questions);

	STAILQ_REMOVE_HEAD(&own->questions, link);
	free(q->candidate);
	free(q);
	own->seq = 0;
}

void own_configs_free(struct own_configs *o)
{
	unsigned i;

	for (i = 0; o != NULL && i < AGENT_MAX_INSTANCES; i++)
		while (!STAILQ_EMPTY(&o->list[i].questions))
			drop_first(&o->list[i]);
	free(o);
}

static int index_of(const struct own_config *own)
{
	return (int)(own - own->all->list);
}

static struct own_config *find(struct own_configs *o, const json_t *frame)
{
	const char *group = json_string_value(json_object_get(frame, "group"));
	const struct config *c = o->c->config;
	unsigned i;

	for (i = 0; group != NULL && i < c->instances_count && i < AGENT_MAX_INSTANCES; i++)
		if (strcmp(c->instances[i].group, group) == 0)
			return &o->list[i];
	return NULL;
}

static const char *group_of(const struct own_config *own)
{
	return own->all->c->config->instances[index_of(own)].group;
}

/* Its group is the server's, by the directory. */
static void save(struct own_config *own, const char *name, const char *text, save_later_cb saved)
{
	const struct control *c = own->all->c;
	char path[600];

	snprintf(path, sizeof path, "%s/config/%s/%s", c->config->state_dir, group_of(own), name);
	save_later(c->loop, path, text, 0640, saved, own);
}

static uint32_t tell_dbd(const struct own_config *own, enum dbd_msg_type type)
{
	struct control *c = own->all->c;
	const struct heartbeat *hb = c->agent != NULL ? agent_heartbeat(c->agent) : NULL;
	struct dbd_msg m = {.version = DBD_MSG_VERSION,
	                    .type = (uint16_t)type,
	                    .seq = 0x80000000U | ++c->vip_seq,
	                    .mode = DBD_STOP_FAST};
	size_t i;

	/* An order of an older epoch would be refused; this one orders nothing, so the newest that is seen here will do. */
	for (i = 0; hb != NULL && i < hb->report_count; i++)
		if (strcmp(hb->reports[i].group, group_of(own)) == 0)
			m.epoch = hb->reports[i].epoch;
	return child_sock_send(c->dbds[index_of(own)].sock, &m) ? m.seq : 0;
}

static void document_saved(void *arg, const struct err *e)
{
	struct own_config *own = arg;

	own->is_saving = false;
	if (e->code != ERR_OK)
		log_error("config", "could not save the configuration of group %s: %s", group_of(own), e->text);
	else
		(void)tell_dbd(own, DBD_CONFIG);
}

/* The controller sends it again until it is in force: one that comes while another is being written is not missed. */
static void take_document(struct own_configs *o, const json_t *frame)
{
	struct own_config *own = find(o, frame);
	const char *text = json_string_value(json_object_get(frame, "text"));
	uint64_t generation = (uint64_t)json_integer_value(json_object_get(frame, "generation"));

	if (own == NULL || text == NULL || generation < o->generation)
		return;
	o->generation = generation;
	if (own->is_saving)
		return;
	own->is_saving = true;
	save(own, "current", text, document_saved);
}

static void answer(struct control *c, int node, uint64_t id, int code, const char *text)
{
	char *utf8 = str_utf8(text);

	group_config_send(c, node,
	                  json_pack("{s:s,s:I,s:i,s:s}", "t", "config-tried", "id", (json_int_t)id, "code", code, "text",
	                            utf8));
	free(utf8);
}

/* --- questions --- */

static void begin_turn(struct own_config *own);

static void end_turn(struct own_config *own, int code, const char *text)
{
	const struct question *q = STAILQ_FIRST(&own->questions);

	answer(own->all->c, q->from, q->id, code, text);
	drop_first(own);
	begin_turn(own);
}

static void ask_dbd(struct own_config *own)
{
	own->seq = tell_dbd(own, STAILQ_FIRST(&own->questions)->type);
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
		drop_first(own);
	if (q == NULL)
		return;
	own->is_saving_candidate = q->candidate != NULL;
	if (own->is_saving_candidate)
		save(own, "candidate", q->candidate, candidate_saved);
	else
		ask_dbd(own);
}

/* Verbs of failover go first: while one runs, a question waits. An answer that never comes is forgotten. */
void own_configs_tick(struct own_configs *o)
{
	int64_t now = clock_now_ms();
	unsigned i;

	for (i = 0; i < o->c->config->instances_count && i < AGENT_MAX_INSTANCES; i++) {
		struct own_config *own = &o->list[i];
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
static void take_question(struct own_configs *o, int node, const json_t *frame, enum dbd_msg_type type)
{
	struct own_config *own = find(o, frame);
	const char *text = json_string_value(json_object_get(frame, "text"));
	uint64_t id = (uint64_t)json_integer_value(json_object_get(frame, "id"));
	bool is_try = type == DBD_CONFIG_TRY;
	struct question *q;

	if (own == NULL || (is_try && text == NULL)) {
		answer(o->c, node, id, ERR_NOTFOUND, "this node has no instance of the group in its node.yaml");
		return;
	}
	q = mem_alloc(sizeof *q);
	*q = (struct question){.id = id,
	                       .from = node,
	                       .type = type,
	                       .candidate = is_try ? mem_strdup(text) : NULL,
	                       .until_ms = clock_now_ms() + (is_try ? GROUP_TRY_MS : GROUP_RESTART_MS)};
	STAILQ_INSERT_TAIL(&own->questions, q, link);
	if (q == STAILQ_FIRST(&own->questions))
		begin_turn(own);
}

void own_config_frame(struct own_configs *o, int node, const char *type, const json_t *frame)
{
	/* A lone primary is only stopped: the controller notices and has it brought up again, with a lease. */
	enum dbd_msg_type restart = json_is_true(json_object_get(frame, "stop")) ? DBD_STOP : DBD_RESTART;

	if (strcmp(type, "config") == 0)
		take_document(o, frame);
	else if (strcmp(type, "config-try") == 0)
		take_question(o, node, frame, DBD_CONFIG_TRY);
	else if (strcmp(type, "config-restart") == 0)
		take_question(o, node, frame, restart);
}

void own_config_dbd(struct own_configs *o, int index, const struct dbd_msg *m)
{
	struct own_config *own = &o->list[index];
	const char *colon = m->rc != ERR_OK ? strstr(m->text, ": ") : NULL; /* the verb's name stands before it */

	if (m->type != DBD_REPLY || own->seq == 0 || m->seq != own->seq)
		return;
	own->seq = 0;
	own->again_ms = clock_now_ms() + BUSY_MS;
	if (!dbd_msg_is_busy(m))
		end_turn(own, m->rc, colon != NULL ? colon + 2 : m->text);
}
