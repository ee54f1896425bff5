#include "drivers/pgbase/check/access.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/check/hba_rule.h"

#include <stdio.h>
#include <string.h>

#define FILE_MAX    (1 << 20)
#define REJECTS_MAX 64

/* The earlier rules that reject every client at their addresses. */
struct rejects {
	struct hba_rule list[REJECTS_MAX];
	unsigned count;
};

static bool covers(const struct hba_rule *r, const struct subnet *net)
{
	return strcmp(r->address, "all") == 0 || (r->net.family != 0 && subnet_contains(&r->net, net));
}

static bool is_rejected(const struct rejects *rejects, const struct subnet *net)
{
	for (unsigned i = 0; i < rejects->count; i++)
		if (covers(&rejects->list[i], net))
			return true;
	return false;
}

/* The rules for the peers name their user in quotes. */
static bool is_for_clients(const struct driver_ctx *ctx, const struct hba_rule *r)
{
	char own[256];

	snprintf(own, sizeof own, "\"%s\"|\"%s\"", ctx->inst->replication_user, ctx->inst->os_user);
	return strcmp(r->database, "replication") != 0 && !str_is_one_of(r->user, own);
}

static bool admits(const struct hba_rule *r, const struct rejects *rejects, const struct network *guests)
{
	if (guests == NULL)
		return !hba_rule_is_local(r) && !is_rejected(rejects, &r->net);
	return (covers(r, &guests->own) || strcmp(r->address, "samenet") == 0) && !is_rejected(rejects, &guests->own);
}

int pg_access_check(const struct driver_ctx *ctx, const char *hba_path, const struct network *guests, struct err *e)
{
	struct rejects rejects = {0};
	AUTO(buf_done) struct buf text = {};

	TRY(file_read_tail(hba_path, FILE_MAX, &text, e));
	for (char *rest = text.data; rest != NULL;) {
		struct hba_rule r;

		if (!hba_rule_parse(strsep(&rest, "\n"), &r) || !is_for_clients(ctx, &r))
			continue;
		bool is_reject = strcmp(r.method, "reject") == 0;
		if (!is_reject && admits(&r, &rejects, guests))
			return ERR_OK;
		if (is_reject && strcmp(r.type, "host") == 0 && strcmp(r.database, "all") == 0 && strcmp(r.user, "all") == 0 &&
		    rejects.count < REJECTS_MAX)
			rejects.list[rejects.count++] = r;
	}
	return err_set(e, ERR_REFUSED, "add an hba rule for %s",
	               guests != NULL ? "that network" : "the network of the clients");
}
