#include "core/node/node.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/link/codec.h"
#include "core/os/boot_id.h"

static struct node own;
static void (*stopping)(void);
static bool is_hurried, is_woken;

const struct node *const this_node = &own;

int node_start(struct config *config, bool has_vipd, void (*on_stop)(void), struct err *e)
{
	own.config = config;
	own.loop = uv_default_loop();
	own.self = codec_node(config, config->node);
	own.has_vipd = has_vipd;
	own.start_ms = clock_now_ms();
	stopping = on_stop;
	return boot_id_get(config->run_dir, &own.boot, e);
}

int node_listen(const struct link_handlers *h, struct err *e)
{
	return link_start(own.loop, own.config, h, &own.hub, e);
}

void node_set_member(const struct member *member)
{
	own.member = *member;
}

void node_set_term(enum leadership leadership, uint64_t generation)
{
	own.leadership = leadership;
	own.generation = generation;
}

void node_set_raft_leader(bool is_leader, uint64_t change)
{
	own.is_leader = is_leader;
	own.leader_change = change;
}

void node_wake(void)
{
	is_woken = true;
}

void node_hurry(void)
{
	is_hurried = is_woken = true;
}

bool node_take_hurry(void)
{
	bool was_hurried = is_hurried;

	is_hurried = false;
	return was_hurried;
}

bool node_take_wake(void)
{
	bool was_woken = is_woken;

	is_woken = false;
	return was_woken;
}

void node_exit(int code)
{
	own.exit_code = code;
	uv_stop(own.loop);
}

void node_stop(int code)
{
	if (own.is_stopping)
		return;
	log_info("node", "stopping");
	own.exit_code = code;
	own.is_stopping = true;
	stopping();
	node_wake();
}
