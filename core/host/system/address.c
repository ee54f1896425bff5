/* The addresses of node.yaml at which this node listens. It does so before they are there (core/base/listen.h), and goes on
 * when they come back: an address may be late. But it may also be a slip of the pen, so a missing one is named until it is
 * there. */
#include "core/host/system/address.h"

#include "core/base/clock.h"
#include "core/base/listen.h"
#include "core/base/log.h"
#include "core/node/node.h"

#include <stdio.h>
#include <string.h>

#define LOOK_MS  2000
#define AGAIN_MS 60000

/* When the absence of each was said last; 0: it is there. */
static struct {
	int64_t looked_ms, said_ms, sql_said_ms, api_said_ms;
} addresses;

static void look(const char *key, const char *address, int64_t now, int64_t *said_ms)
{
	bool is_here = listen_is_here(address);

	if (is_here && *said_ms != 0)
		log_info("node", "%s %s is now configured on this host", key, address);
	else if (!is_here && (*said_ms == 0 || now - *said_ms >= AGAIN_MS))
		log_warn("node",
		         "%s %s is not configured on any interface of this host, so the node is unreachable at it; if the "
		         "host has moved, run `mhad readdress`; otherwise correct node.yaml and restart mhad",
		         key, address);
	else
		return;
	*said_ms = is_here ? 0 : now;
}

void address_tick(void)
{
	const struct config *config = this_node->config;
	int64_t now = clock_now_ms();

	if (now - addresses.looked_ms < LOOK_MS)
		return;
	addresses.looked_ms = now;
	look("address", config->address, now, &addresses.said_ms);
	if (config->sql.auth != SQL_AUTH_OFF && !config_is_arbiter(config))
		look("sql: listen:", config->sql.listen, now, &addresses.sql_said_ms);
	if (config->api.listen != NULL)
		look("api: listen:", config->api.listen, now, &addresses.api_said_ms);
}

const char *address_problem(void)
{
	static char text[256];

	if (addresses.said_ms == 0)
		return "";
	snprintf(text, sizeof text, "the host of %s does not have the address %s: configure it, or run `mhad readdress`",
	         this_node->config->node, this_node->config->address);
	return text;
}
