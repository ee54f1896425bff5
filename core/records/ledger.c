/* A second session with the store, for what is only recorded or looked up (audit, tokens, metrics, alerts): a slow answer there
 * holds no decision up. What it is asked for tells its own outcome, so its comings and goings are of no interest. */
#include "core/base/log.h"
#include "core/run/control.h"

static void connected(void *arg)
{
	(void)arg;
}

static void disconnected(void *arg, const char *reason)
{
	(void)arg;
	log_debug("store", "lost the ledger session: %s", reason);
}

static void notified(void *arg, const char *channel, const char *payload)
{
	(void)arg;
	(void)channel;
	(void)payload;
}

struct store_session *ledger_open(struct control *c)
{
	struct store_handlers h = {c, connected, disconnected, notified};

	return store_session_new(c->loop, c->config, "mha", &h);
}
