#include "core/api/request/known.h"

#include "core/api/api.h"
#include "core/link/message.h"
#include "core/api/trust.h"
#include "core/api/request/waiting.h"
#include "core/base/clock.h"
#include "core/base/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FRESH_MS    5000 /* a token that was dropped works no longer than this */
#define UNKNOWN_MS  1000 /* for a token that may be new */
#define PATIENCE_MS 1000 /* then the request is answered with what there is */
#define READ_MS     5000

struct known {
	struct control *c;
	json_t *all; /* as READ gives it; NULL: nothing was read yet */
	int64_t read_ms;
	bool is_asking;
	int64_t until_ms;
	struct waiting waiting;
	void (*next)(struct control *c, struct http_request *r);
};

static const char read_sql[] =
        "SELECT json_object('tokens', (SELECT json_group_object(hash, json_object('name', name, 'role', role, 'expires', "
        "expires_at)) FROM secret_token), 'tags', (SELECT json_group_object(name, value) FROM policy WHERE name GLOB "
        "'instance:*'))";

struct known *known_new(struct control *c)
{
	struct known *k = mem_alloc(sizeof *k);

	k->c = c;
	return k;
}

void known_free(struct known *k)
{
	if (k != NULL)
		json_decref(k->all);
	free(k);
}

static void read_cb(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct known *k = arg;
	json_t *all = api_value(outcome, res);

	k->is_asking = false;
	if (all != NULL) {
		json_decref(k->all);
		k->all = all;
	} else {
		log_debug("api", "could not read API tokens and tags, using cached values: %s %s", sqlstate, message);
	}
	k->read_ms = clock_now_ms();
	waiting_serve(&k->waiting, k->c, k->next);
}

/* The controller sees what was committed last; others go by the copy of their own node, which needs no leader. */
static void ask(struct known *k)
{
	struct store_session *s = k->c->ledger;
	bool is_controller = k->c->leadership == LEADERSHIP_ACTIVE;

	k->is_asking = true;
	if (!is_controller)
		store_session_query(s, "SET mha.read_consistency = 'stale'", READ_MS, NULL, NULL);
	store_session_query(s, read_sql, READ_MS, read_cb, k);
	if (!is_controller)
		store_session_query(s, "SET mha.read_consistency = 'linearizable'", READ_MS, NULL, NULL);
}

static bool has_tag_filter(const struct http_request *r)
{
	struct http_copy h;
	unsigned i;

	http_describe(r, &h);
	for (i = 0; i < h.args_count; i++)
		if (strncmp(h.args[i], "tag_", 4) == 0)
			return true;
	return false;
}

/* What these answer depends on tags. */
static bool is_about_replicas(const struct http_request *r)
{
	const char *path = http_path(r);

	return strcmp(path, "/replica") == 0 || strcmp(path, "/read-only") == 0 || strcmp(path, "/synchronous") == 0;
}

bool known_wait(struct known *k, struct http_request *r, void (*next)(struct control *c, struct http_request *r))
{
	const char *bearer = http_bearer(r);
	int64_t now = clock_now_ms(), limit = FRESH_MS;
	/* A load balancer takes a late answer for a bad one: it is told what was read last, while that is read anew. */
	bool is_waiting = bearer[0] != '\0' || has_tag_filter(r) || k->read_ms == 0;

	if (bearer[0] == '\0' && !is_about_replicas(r))
		return false;
	if (bearer[0] != '\0' && known_token(k, bearer, NULL) == HTTP_NOBODY)
		limit = UNKNOWN_MS;
	if ((k->read_ms != 0 && now - k->read_ms < limit) || !k->c->member.is_member ||
	    (is_waiting && !waiting_add(&k->waiting, r)))
		return false;
	if (is_waiting && k->waiting.count == 1)
		k->until_ms = now + PATIENCE_MS;
	k->next = next;
	if (!k->is_asking)
		ask(k);
	return is_waiting;
}

void known_tick(struct known *k, int64_t now_ms)
{
	if (k->waiting.count > 0 && now_ms >= k->until_ms)
		waiting_serve(&k->waiting, k->c, k->next);
}

void known_forget(struct known *k)
{
	k->read_ms = 0;
}

enum http_who known_token(const struct known *k, const char *bearer, const char **ret_name)
{
	static const enum http_who roles[] = {HTTP_READER, HTTP_OPERATOR, HTTP_ADMIN};
	static const char *const names[] = {"read", "operate", "admin"};
	const json_t *token;
	int64_t expires_ms;
	char hash[65];
	int i;

	api_hash(bearer, hash);
	token = json_object_get(json_object_get(k->all, "tokens"), hash);
	expires_ms = json_integer_value(json_object_get(token, "expires"));
	if (token == NULL || (expires_ms != 0 && clock_wall_ms() >= expires_ms))
		return HTTP_NOBODY;
	if (ret_name != NULL)
		*ret_name = api_member(token, "name");
	for (i = 0; i < 3; i++)
		if (strcmp(api_member(token, "role"), names[i]) == 0)
			return roles[i];
	return HTTP_NOBODY;
}

const char *known_tag(const struct known *k, const char *group, const char *node, const char *tag)
{
	char name[3 * NAME_SIZE + 16];

	snprintf(name, sizeof name, "instance:%s:%s:%s", group, node, tag);
	return api_member(json_object_get(k->all, "tags"), name);
}
