#include "store/raft/raft_report.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

bool raft_is_rolled_back(const struct raft_self *s, const struct raft_mark *m)
{
	if (m->run < s->verified_run)
		return false;
	if (m->run == s->run) /* a snapshot that includes the machine's memory */
		return m->term > s->term || m->index > s->last_index;
	return m->run > s->origin.run || m->term > s->origin.term || m->index > s->origin.index;
}

/* --- one list of fields for both directions --- */

struct codec {
	bool is_writing, is_bad;
};

static void number(struct codec *c, json_t *o, const char *key, uint64_t *value)
{
	const json_t *found = json_object_get(o, key);

	if (c->is_writing)
		json_object_set_new(o, key, json_integer((json_int_t)*value));
	else if (json_is_integer(found) && json_integer_value(found) >= 0)
		*value = (uint64_t)json_integer_value(found);
	else
		c->is_bad = true;
}

static void flag(struct codec *c, json_t *o, const char *key, bool *value)
{
	const json_t *found = json_object_get(o, key);

	if (c->is_writing)
		json_object_set_new(o, key, json_boolean(*value));
	else if (json_is_boolean(found))
		*value = json_is_true(found);
	else
		c->is_bad = true;
}

/* A missing object is NULL, and every field in it is then missing. */
static json_t *object(const struct codec *c, json_t *o, const char *key)
{
	if (c->is_writing)
		json_object_set_new(o, key, json_object());
	return json_object_get(o, key);
}

/* An array of *count objects. */
static json_t *array(struct codec *c, json_t *o, const char *key, unsigned *count, unsigned max)
{
	json_t *list = c->is_writing ? json_array() : json_object_get(o, key);

	if (c->is_writing) {
		json_object_set_new(o, key, list);
		for (unsigned i = 0; i < *count; i++)
			json_array_append_new(list, json_object());
	} else if (json_is_array(list) && json_array_size(list) <= max) {
		*count = (unsigned)json_array_size(list);
	} else {
		c->is_bad = true;
	}
	return list;
}

static void mark_fields(struct codec *c, json_t *o, struct raft_mark *m)
{
	number(c, o, "run", &m->run);
	number(c, o, "term", &m->term);
	number(c, o, "index", &m->index);
}

/* The part of struct raft_self that is saved. */
static void saved_fields(struct codec *c, json_t *o, struct raft_self *s)
{
	json_t *list = array(c, o, "history", &s->history.count, HISTORY_RANGES);

	number(c, o, "run", &s->run);
	number(c, o, "verified_run", &s->verified_run);
	number(c, o, "term", &s->term);
	flag(c, o, "behind", &s->is_behind);
	for (unsigned i = 0; i < s->history.count; i++) {
		struct history_range *r = &s->history.ranges[i];
		json_t *item = json_array_get(list, i);

		number(c, item, "term", &r->term);
		number(c, item, "first", &r->first);
		number(c, item, "last", &r->last);
		number(c, item, "leader", &r->leader_run);
	}
}

static void sighting_fields(struct codec *c, json_t *o, struct raft_report *r)
{
	json_t *list = array(c, o, "sightings", &r->sighting_count, RAFT_PEERS_MAX);

	for (unsigned i = 0; i < r->sighting_count; i++) {
		json_t *item = json_array_get(list, i);

		number(c, item, "id", &r->sightings[i].id);
		number(c, item, "boot_id", &r->sightings[i].boot_id);
		number(c, item, "age_ms", &r->sightings[i].age_ms);
	}
}

static void storage_fields(struct codec *c, json_t *o, struct raft_storage_facts *s)
{
	number(c, o, "digest_index", &s->digest.index);
	number(c, o, "digest", &s->digest.value);
	flag(c, o, "failing", &s->is_failing);
	flag(c, o, "full", &s->is_full);
	flag(c, o, "outvoted", &s->is_outvoted);
	number(c, o, "intact_index", &s->intact_index);
	number(c, o, "memory_bytes", &s->memory_bytes);
}

static void report_fields(struct codec *c, json_t *o, struct raft_report *r)
{
	number(c, o, "boot_id", &r->boot_id);
	saved_fields(c, o, &r->sender);
	mark_fields(c, object(c, o, "origin"), &r->sender.origin);
	number(c, o, "last_index", &r->sender.last_index);
	number(c, o, "last_term", &r->sender.last_term);
	number(c, o, "committed_index", &r->sender.committed_index);
	flag(c, o, "leader", &r->is_leader);
	flag(c, o, "best", &r->is_best);
	sighting_fields(c, o, r);
	storage_fields(c, object(c, o, "storage"), &r->storage);
	number(c, o, "to_id", &r->to_id);
	number(c, o, "configured_id", &r->configured_id);
	number(c, o, "accepted_run", &r->accepted_run);
	mark_fields(c, object(c, o, "mark"), &r->mark);
}

static void marks_fields(struct codec *c, json_t *o, struct raft_marks *m)
{
	json_t *list = array(c, o, "peers", &m->count, RAFT_PEERS_MAX);

	number(c, o, "id", &m->id);
	saved_fields(c, o, &m->self);
	/* Versions up to 0.5.0 ignore this key, and drop it at their start. */
	if (m->covers_reads || json_object_get(o, "covers_reads") != NULL)
		flag(c, o, "covers_reads", &m->covers_reads);
	for (unsigned i = 0; i < m->count; i++) {
		json_t *item = json_array_get(list, i);

		number(c, item, "id", &m->peers[i].id);
		mark_fields(c, item, &m->peers[i].mark);
		number(c, item, "fork_index", &m->peers[i].fork_index);
	}
}

/* --- text --- */

/* Takes o. */
static char *dump(json_t *o)
{
	char *text = json_dumps(o, JSON_COMPACT);

	if (text == NULL)
		abort(); /* out of memory, as in mem_alloc */
	json_decref(o);
	return text;
}

char *raft_report_encode(const struct raft_report *r)
{
	struct raft_report copy = *r;
	json_t *o = json_object();

	report_fields(&(struct codec){.is_writing = true}, o, &copy);
	return dump(o);
}

char *raft_marks_encode(const struct raft_marks *m)
{
	struct raft_marks copy = *m;
	json_t *o = json_object();

	marks_fields(&(struct codec){.is_writing = true}, o, &copy);
	return dump(o);
}

bool raft_report_decode(const char *text, size_t len, struct raft_report *ret)
{
	struct raft_report r = {0};
	struct codec c = {0};
	json_t *o = json_loadb(text, len, 0, NULL);

	report_fields(&c, o, &r);
	json_decref(o);
	if (!c.is_bad)
		*ret = r;
	return !c.is_bad;
}

int raft_marks_load(const char *path, struct raft_marks *ret, struct err *e)
{
	struct raft_marks m = {0};
	struct codec c = {0};
	json_t *o;

	if (access(path, F_OK) != 0 && errno == ENOENT)
		return err_set(e, ERR_NOTFOUND, "%s does not exist", path);
	o = json_load_file(path, 0, NULL);
	marks_fields(&c, o, &m);
	json_decref(o);
	if (c.is_bad)
		return err_set(e, ERR_INVAL, "%s is unreadable or damaged", path);
	*ret = m;
	return 0;
}
