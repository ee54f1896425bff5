/* Instances are added to the agent and removed from it while it runs. */
#include "core/agent/agent_state.h"

#include "core/base/str.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define ABSENT_GUARD_MS 10000 /* a mha-dbd that does not start within this time cannot stop the server either */

void agent_add_instance(struct agent *a, const struct agent_instance *setup, int64_t now_ms)
{
	struct instance *in;

	assert(a->instance_count < AGENT_MAX_INSTANCES);
	a->instances = mem_resize(a->instances, (size_t)(a->instance_count + 1) * sizeof *a->instances);
	in = memset(&a->instances[a->instance_count++], 0, sizeof *in);
	in->setup = *setup;
	name_index_append(&a->by_group, setup->group);
	snprintf(in->resource, sizeof in->resource, "group:%s", setup->group);
	snprintf(in->reads.resource, sizeof in->reads.resource, "replica:%s", setup->group);
	/* What an earlier run of this process asked vipd for may still be in force. */
	in->vip_until_ms = in->reads.until_ms = now_ms + a->profile->lease_ms;
	in->is_open_for_reads = true;
	in->ordered_ms = now_ms;
	in->failsafe = setup->failsafe;
}

static bool has_stopped(const struct instance *in, int64_t now_ms)
{
	if (!in->is_dbd_up || !in->is_report_known)
		return now_ms - in->dbd_heard_ms > ABSENT_GUARD_MS && now_ms - in->retiring_since_ms > ABSENT_GUARD_MS;
	return !instance_is_running(in) && !instance_is_promoting(in) && in->verb != DBD_STOP && in->lease.value == 0;
}

void agent_retire_instance(struct agent *a, int index, int64_t now_ms)
{
	struct instance *in = &a->instances[index];

	in->ordered_ms = now_ms; /* the lack of commands does not mean that the store is gone */
	if (in->retirement == RETIRE_NO) {
		in->retirement = RETIRE_STOPPING;
		in->retiring_since_ms = now_ms;
		in->is_ordered = false;
	} else if (in->vip_until_ms <= now_ms && in->reads.lease.value == 0 && has_stopped(in, now_ms)) {
		in->retirement = RETIRE_DONE;
	}
}

bool agent_is_retired(const struct agent *a, int index)
{
	return a->instances[index].retirement == RETIRE_DONE;
}

bool agent_is_halted(const struct agent *a, int index)
{
	return index < (int)a->instance_count && a->instances[index].is_ordered && a->instances[index].order.is_halt;
}

void agent_remove_instance(struct agent *a, int index)
{
	assert(agent_is_retired(a, index));
	a->instance_count--;
	memmove(&a->instances[index], &a->instances[index + 1], (size_t)(a->instance_count - index) * sizeof *a->instances);
	a->by_group = (struct name_index){0};
	for (int i = 0; i < a->instance_count; i++)
		name_index_append(&a->by_group, a->instances[i].setup.group);
}
