/* The agent by hand: one instance, this node and two other voters; events in, actions noted. */
#ifndef UNIT_AGENT_FIXTURE_H
#define UNIT_AGENT_FIXTURE_H

#include "core/agent/agent.h"

enum { N1, N2, N3, NODES };

struct bench {
	struct agent *agent;
	struct agent_update u;
	int64_t now_ms;
	struct dbd_report report;
	uint16_t reply_mode;
	/* what the last steps did */
	int dbd_verbs[DBD_DIAGNOSE + 1];
	struct dbd_msg last_dbd, last_lease;
	int64_t vip_deadline_ms;
	bool is_vip_released, is_lease_released;
	uint32_t vip_seq;
	int heartbeats, kills, replies;
	int arms, feeds, closes; /* of the watchdog */
};

#define AGENT_TEST(f)    cmocka_unit_test_setup_teardown(f, bench_setup, bench_teardown)
#define WATCHDOG_TEST(f) cmocka_unit_test_setup_teardown(f, bench_setup_watchdog, bench_teardown)

void bench_step(struct bench *b, struct agent_event *e);
void bench_tick(struct bench *b, int64_t ms);

/* Voter's yes to everything the last heartbeat asked for. */
void bench_grant(struct bench *b, int voter);

/* What mha-dbd says: b->report by itself, or as the answer to the last request. */
void bench_report(struct bench *b);
void bench_reply(struct bench *b, int rc);
void bench_reply_with(struct bench *b, int rc, const char *text);
void bench_vip_reply(struct bench *b, uint32_t flags);

/* An order that answers the last heartbeat. */
struct order bench_order(struct bench *b, enum order_role role, uint64_t epoch, uint64_t step_no);
void bench_give(struct bench *b, struct order *o);

/* Ordered to come up, and leased: PROMOTE has gone out, unless something else is missing. */
void bench_ask_to_promote(struct bench *b);

/* Ordered, promoted, leased, open. */
void bench_promote(struct bench *b);

int bench_setup(void **state);
int bench_setup_watchdog(void **state); /* one is required */
/* The same with a second group, "silent", whose mha-dbd never reports. */
int bench_setup_silent_group(void **state);
int bench_teardown(void **state);

#endif
