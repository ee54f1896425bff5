#include "core/jobs/child_exits.h"

#include "core/run/control.h"
#include "core/node/restart.h"

#include <stdio.h>
#include <string.h>

static void report(struct control *c, const struct exit_msg *m)
{
	struct buf text = {0};

	buf_printf(&text, "node %s: ", c->config->node);
	if (strcmp(m->name, "control") == 0)
		buf_puts(&text, "the control process");
	else
		buf_printf(&text, "mha-%s%s", m->name, strcmp(m->name, "stored") == 0 ? " (the store)" : "");
	if (m->failures > 1)
		buf_printf(&text, " has failed %u times in a row: %s", m->failures, m->cause);
	else
		buf_printf(&text, " failed and is being restarted: %s", m->cause);
	notes_say(c, text.data, true);
	buf_done(&text);
}

void child_exits_tick(struct control *c)
{
	struct exit_msg m;

	while (restart_next_exit(&m)) {
		if (strcmp(m.name, "stored") == 0)
			str_copy(c->store_states.failure, sizeof c->store_states.failure, m.cause);
		if (strcmp(m.name, "vipd") == 0)
			vip_monitor_exited(c->vip_monitor, m.cause);
		if ((m.failures & (m.failures - 1)) == 0) /* the 1st, 2nd, 4th, ...: a crash loop does not flood the events */
			report(c, &m);
	}
}
