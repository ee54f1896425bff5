#include "core/host/clones.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/host/member.h"
#include "core/node/node.h"
#include "core/node/notes.h"

#include <stdio.h>

#define TWO_HOSTS                                                                                                              \
	"two hosts are running as node \"%s\" (a cloned machine?): one of them is refused; shut down the clone, or empty its " \
	"state directory and join it under a new name"

static struct {
	uint64_t linked_boot[MAX_NODES]; /* from the hello of each peer's current link */
	node_set reported;
} clones;

static enum boot_verdict hear(int node, uint64_t boot)
{
	return host_agent() != NULL ? agent_hear(host_agent(), node, boot, clock_now_ms()) : BOOT_ACCEPTED;
}

bool clones_admit(int node, uint64_t boot, char *reason, size_t size)
{
	const char *name = node_name(node);
	enum boot_verdict verdict = hear(node, boot);

	if (verdict == BOOT_DUPLICATE) {
		snprintf(reason, size, TWO_HOSTS, name);
		return false;
	}
	/* If the host has only rebooted, its old link fails within moments. */
	if (verdict == BOOT_WAITING && link_is_up(this_node->hub, name) && clones.linked_boot[node] != boot) {
		str_copy(reason, size, LINK_TRY_LATER);
		return false;
	}
	clones.linked_boot[node] = boot;
	return true;
}

bool clones_accept(int node)
{
	enum boot_verdict verdict = hear(node, clones.linked_boot[node]);

	if (verdict == BOOT_DUPLICATE)
		link_drop(this_node->hub, node_name(node), "another host is running under the same name");
	return verdict == BOOT_ACCEPTED;
}

void clones_tick(void)
{
	char text[NOTE_SIZE];

	for (int node = 0; host_agent() != NULL && node < (int)this_node->config->nodes_count; node++) {
		if (!agent_is_duplicated(host_agent(), node, clock_now_ms())) {
			clones.reported &= ~node_bit(node);
		} else if ((clones.reported & node_bit(node)) == 0) {
			clones.reported |= node_bit(node);
			snprintf(text, sizeof text, TWO_HOSTS, node_name(node));
			notes_say(text, true);
		}
	}
}
