#include "tests/unit/core/node/node_fixture.h"

#include "core/host/leader_lease.h"
#include "core/host/member.h"
#include "core/backup/repo_status.h"
#include "core/jobs/verification.h"
#include "core/leader/leadership.h"

struct fake_node fake;
const struct node *const this_node = &fake.node;

const struct last_heartbeat *heartbeats_of(int node)
{
	return &fake.last[node];
}

struct hb_extra *heartbeats_own(void)
{
	return &fake.own;
}

struct agent *host_agent(void)
{
	return fake.agent;
}

struct ctl *leader_view(void)
{
	return fake.ctl;
}

struct leader_steps leader_steps(void)
{
	return (struct leader_steps){0};
}

const struct leader_vips *leader_vips(void)
{
	static const struct leader_vips none;

	return &none;
}

json_t *verification_json(const char *)
{
	return json_object();
}

void repo_status_problem(const char *name, struct buf *ret)
{
	if (fake.is_backup_failing && name[0] != '\0')
		buf_puts(ret, "logs are not reaching the repository");
}

bool repo_status_is_copy(const char *)
{
	return fake.is_copy;
}

const char *repo_status_mode(void)
{
	return "none";
}

json_t *repo_status_json(const char *, bool)
{
	return NULL;
}
