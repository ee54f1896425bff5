#include "core/jobs/child_exits.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/host/vip_monitor.h"
#include "core/jobs/store_state.h"
#include "core/node/node.h"
#include "core/node/notes.h"
#include "core/node/restart.h"

#include <string.h>

static void report(const struct exit_msg *m)
{
	AUTO(buf_done) struct buf text = {};

	buf_printf(&text, "node %s: ", this_node->config->node);
	if (strcmp(m->name, "control") == 0)
		buf_puts(&text, "the control process");
	else
		buf_printf(&text, "mha-%s%s", m->name, strcmp(m->name, "stored") == 0 ? " (the store)" : "");
	if (m->failures > 1)
		buf_printf(&text, " has failed %u times in a row: %s", m->failures, m->cause);
	else
		buf_printf(&text, " failed and is being restarted: %s", m->cause);
	notes_say_about(strncmp(m->name, "dbd ", 4) == 0 ? m->name + 4 : "", text.data, true);
}

void child_exits_tick(void)
{
	struct exit_msg m;

	while (restart_next_exit(&m)) {
		if (strcmp(m.name, "stored") == 0)
			store_state_exited(m.cause);
		if (strcmp(m.name, "vipd") == 0)
			vip_monitor_exited(m.cause);
		if ((m.failures & (m.failures - 1)) == 0) /* the 1st, 2nd, 4th, ...: a crash loop does not flood the events */
			report(&m);
	}
}
