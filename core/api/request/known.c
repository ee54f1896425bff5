#include "core/api/request/known.h"

#include "core/api/request/waiting.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/crypto/digest.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/records.h"

#include <string.h>

#define FRESH_MS    5000 /* a token that was dropped works no longer than this */
#define UNKNOWN_MS  1000 /* for a token that may be new */
#define PATIENCE_MS 1000 /* then the request is answered with what there is */
#define READ_MS     5000

static struct {
	json_t *all; /* as READ gives it; NULL: nothing was read yet */
	int64_t read_ms;
	bool is_asking;
	int64_t until_ms;
	struct waiting waiting;
	void (*next)(struct http_request *r);
} known;

static const char read_sql[] =
        "SELECT json_object('tokens', (SELECT json_group_object(hash, json_object('name', name, 'role', role, 'expires', "
        "expires_at)) FROM secret_token), 'tags', (SELECT json_group_object(name, value) FROM policy WHERE name GLOB "
        "'instance:*'))";

static void read_cb(void *arg, const struct store_answer *got)
{
	json_t *all = records_value(got);

	(void)arg;
	known.is_asking = false;
	if (all != NULL) {
		json_decref(known.all);
		known.all = all;
	} else {
		log_debug("api", "could not read API tokens and tags, using cached values: %s %s", got->sqlstate, got->message);
	}
	known.read_ms = clock_now_ms();
	waiting_serve(&known.waiting, known.next);
}

/* The controller sees what was committed last; others go by the copy of their own node, which needs no leader. */
static void ask(void)
{
	known.is_asking = true;
	if (node_is_controller())
		records_look(read_sql, READ_MS, read_cb, NULL);
	else
		records_look_local(read_sql, read_cb, NULL);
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

bool known_wait(struct http_request *r, void (*next)(struct http_request *r))
{
	const char *bearer = http_bearer(r);
	int64_t now = clock_now_ms(), limit = FRESH_MS;
	/* A load balancer takes a late answer for a bad one: it is told what was read last, while that is read anew. */
	bool is_waiting = bearer[0] != '\0' || has_tag_filter(r) || known.read_ms == 0;

	if (bearer[0] == '\0' && !is_about_replicas(r))
		return false;
	if (bearer[0] != '\0' && known_token(bearer, NULL) == HTTP_NOBODY)
		limit = UNKNOWN_MS;
	if ((known.read_ms != 0 && now - known.read_ms < limit) || !this_node->member.is_member ||
	    (is_waiting && !waiting_add(&known.waiting, r)))
		return false;
	if (is_waiting && known.waiting.count == 1)
		known.until_ms = now + PATIENCE_MS;
	known.next = next;
	if (!known.is_asking)
		ask();
	return is_waiting;
}

void known_tick(void)
{
	int64_t now_ms = clock_now_ms();

	if (known.waiting.count > 0 && now_ms >= known.until_ms)
		waiting_serve(&known.waiting, known.next);
}

void known_forget(void)
{
	known.read_ms = 0;
}

enum http_who known_token(const char *bearer, const char **ret_name)
{
	static const enum http_who roles[] = {HTTP_READER, HTTP_OPERATOR, HTTP_ADMIN};
	static const char *const names[] = {"read", "operate", "admin"};
	const json_t *token;
	int64_t expires_ms;
	char hash[65];
	int i;

	digest_hex(bearer, hash);
	token = json_object_get(json_object_get(known.all, "tokens"), hash);
	expires_ms = object_number(token, "expires");
	if (token == NULL || (expires_ms != 0 && clock_wall_ms() >= expires_ms))
		return HTTP_NOBODY;
	if (ret_name != NULL)
		*ret_name = object_text(token, "name");
	for (i = 0; i < 3; i++)
		if (strcmp(object_text(token, "role"), names[i]) == 0)
			return roles[i];
	return HTTP_NOBODY;
}

const char *known_tag(const char *group, const char *node, const char *tag)
{
	return object_text(json_object_get(known.all, "tags"), policy_name(group, node, tag));
}
