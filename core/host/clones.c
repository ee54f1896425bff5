#include "core/host/clones.h"

#include "core/base/clock.h"
#include "core/run/control.h"

#include <stdio.h>

#define TWO_HOSTS                                                                                                              \
	"two hosts are running as node \"%s\" (a cloned machine?): one of them is refused; shut down the clone, or empty its " \
	"state directory and join it under a new name"

static enum boot_verdict hear(struct control *c, int node, uint64_t boot)
{
	return c->agent != NULL ? agent_hear(c->agent, node, boot, clock_now_ms()) : BOOT_ACCEPTED;
}

bool clones_admit(struct control *c, int node, uint64_t boot, char *reason, size_t size)
{
	const char *name = c->config->nodes[node].name;
	enum boot_verdict verdict = hear(c, node, boot);

	if (verdict == BOOT_DUPLICATE) {
		snprintf(reason, size, TWO_HOSTS, name);
		return false;
	}
	/* If the host has only rebooted, its old link fails within moments. */
	if (verdict == BOOT_WAITING && link_is_up(c->hub, name) && c->clones.linked_boot[node] != boot) {
		str_copy(reason, size, LINK_TRY_LATER);
		return false;
	}
	c->clones.linked_boot[node] = boot;
	return true;
}

bool clones_accept(struct control *c, int node)
{
	enum boot_verdict verdict = hear(c, node, c->clones.linked_boot[node]);

	if (verdict == BOOT_DUPLICATE)
		link_drop(c->hub, c->config->nodes[node].name, "another host is running under the same name");
	return verdict == BOOT_ACCEPTED;
}

void clones_tick(struct control *c)
{
	char text[NOTE_SIZE];

	for (int node = 0; c->agent != NULL && node < (int)c->config->nodes_count; node++) {
		if (!agent_is_duplicated(c->agent, node, clock_now_ms())) {
			c->clones.reported &= ~node_bit(node);
		} else if ((c->clones.reported & node_bit(node)) == 0) {
			c->clones.reported |= node_bit(node);
			snprintf(text, sizeof text, TWO_HOSTS, c->config->nodes[node].name);
			notes_say(c, text, true);
		}
	}
}
