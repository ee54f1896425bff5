/* The control process: builds its parts, runs the loop, turns what arrives into events. */
#include "core/run/control_main.h"

#include "core/api/api.h"
#include "core/api/request/forward.h"
#include "core/api/request/known.h"
#include "core/api/store_ask.h"
#include "core/backup/repo.h"
#include "core/backup/repo_flush.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/crypto/trust_files.h"
#include "core/host/effects.h"
#include "core/host/helpers.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/host/peers.h"
#include "core/host/release.h"
#include "core/host/watchdog_run.h"
#include "core/jobs/task_relay.h"
#include "core/jobs/upgrade.h"
#include "core/leader/decisions.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/node/node.h"
#include "core/node/pending.h"
#include "core/node/restart.h"
#include "core/os/open_files.h"
#include "core/records/records.h"
#include "core/run/deliver.h"
#include "core/run/parts.h"
#include "core/run/removal.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/tracer.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define HOUSEKEEPING_MS 100 /* while something is under way */
#define CALM_MS         400 /* else */
#define ALONG_MS        200 /* after so long it is done along with whatever has woken the process */
#define HURRY_MS        10  /* after node_hurry */
#define RELEASE_MS      2000
#define CONTROLLER_MS   3000 /* for the next controller after a change of the catalog */
#define STOP_LIMIT_MS   8000 /* besides what a clean stop of the servers may take */
#define FILES_WANTED    4096 /* the peer port's connections, and those to the helpers of every group */

static struct {
	uv_timer_t timer;         /* agent, controller, housekeeping */
	uv_prepare_t before_wait; /* sets it, once for all that happened in a turn of the loop */
	uv_signal_t sigterm, sigint;
	pid_t parent;      /* when that ends, this process has no time left */
	int64_t worked_ms; /* when housekeeping was done last */
	int64_t stop_ms;
	int64_t flush_ms; /* when the last backups were first requested */
	bool is_hurried;
} run;

/* --- what arrives --- */

static void peer_down(void *arg, const char *peer, const char *reason)
{
	(void)arg;
	log_info("peer", "lost the connection to %s: %s", peer, reason);
	forward_link_down(codec_node(this_node->config, peer));
	known_link_down(codec_node(this_node->config, peer));
	task_relay_link_down(codec_node(this_node->config, peer));
}

/* --- store --- */

static void store_connected(void *arg)
{
	(void)arg;
	records_query("LISTEN mha_leader", 5000, NULL, NULL);
	records_query("LISTEN " STORE_ASK_CHANNEL, 5000, NULL, NULL);
	nodes_tell_store();
	upgrade_connected();
}

static void lease_connected(void *arg)
{
	(void)arg;
	release_store_connected();
}

static void store_disconnected(void *arg, const char *reason)
{
	(void)arg;
	log_warn("store", "session lost: %s", reason);
	store_ask_forget();
	leadership_store_lost();
}

static void store_notified(void *arg, const char *channel, const char *payload)
{
	(void)arg;
	if (strcmp(channel, "mha_leader") == 0)
		leadership_notified(payload);
	else if (strcmp(channel, STORE_ASK_CHANNEL) == 0)
		store_ask_came(payload);
}

/* --- time --- */

/* The voters hold the controller's lease for this node until they hear that it has given it back. The last decisions and
 * the transfer of the leadership may still be on the control session then. */
static bool is_stop_over(int64_t now, bool is_session_busy)
{
	int64_t since_ms = now - run.stop_ms;

	if (!this_node->is_stopping || ((release_is_pending() || is_session_busy) && since_ms < RELEASE_MS))
		return false;
	return host_agent() == NULL || agent_is_stopped(host_agent()) ||
	       since_ms > config_stop_ms(this_node->config) + STOP_LIMIT_MS;
}

/* The last node that serves may never start again, for example when its hardware is replaced. */
static void back_up_before_stop(int64_t now)
{
	if (host_agent() == NULL || !agent_awaits_backup(host_agent()))
		return;
	if (run.flush_ms == 0)
		run.flush_ms = now;
	if (node_is_controller() ? repo_flush_all(run.flush_ms) : !this_node->is_leader || now - run.flush_ms > CONTROLLER_MS)
		effects_agent(&(struct agent_event){.type = AGENT_BACKED_UP, .now_ms = clock_now_ms()});
}

static void timer_fired(uv_timer_t *t)
{
	bool is_session_busy = records_is_busy(); /* before the tick, which may poll the store each time */

	(void)t;
	run.worked_ms = clock_now_ms();
	run.is_hurried = false;
	parts_tick();
	back_up_before_stop(run.worked_ms);
	if (is_stop_over(run.worked_ms, is_session_busy))
		uv_stop(this_node->loop);
	node_wake();
}

/* Counted from the last time, or a node that hears something often enough would never come to it. */
static int64_t housekeeping_at_ms(int64_t now)
{
	bool is_calm =
	        this_node->member.is_member && !this_node->is_stopping && (!this_node->is_leader || node_is_controller());

	if (is_calm && now - run.worked_ms >= ALONG_MS)
		return now;
	return run.worked_ms + (is_calm ? CALM_MS : HOUSEKEEPING_MS);
}

static void prepare_to_wait(uv_prepare_t *p)
{
	int64_t now = clock_now_ms(), when = housekeeping_at_ms(now);

	(void)p;
	decisions_flush();
	if (host_agent() != NULL && agent_is_stopping(host_agent()))
		node_stop(0);
	if (!node_take_wake())
		return;
	if (host_agent() != NULL && agent_deadline(host_agent()) < when)
		when = agent_deadline(host_agent());
	if (leader_deadline(now) < when)
		when = leader_deadline(now);
	if (pending_deadline() < when)
		when = pending_deadline();
	run.is_hurried |= node_take_hurry();
	if (run.is_hurried && run.worked_ms + HURRY_MS < when)
		when = run.worked_ms + HURRY_MS;
	if (watchdog_run_is_due())
		when = now;
	uv_update_time(this_node->loop);
	uv_timer_start(&run.timer, timer_fired, when > now ? (uint64_t)(when - now) : 0, 0);
}

static void begin_stop(void)
{
	run.stop_ms = clock_now_ms();
	effects_agent(&(struct agent_event){.type = AGENT_STOP, .now_ms = run.stop_ms});
	if (this_node->leadership != LEADERSHIP_NONE)
		leadership_resign("this node is stopping");
}

static void stop_asked(uv_signal_t *s, int signum)
{
	struct agent_event e = {.type = AGENT_LEAVE, .now_ms = clock_now_ms()};

	(void)s;
	(void)signum;
	if (this_node->is_stopping) { /* told again: the parent ends the others, and mha-dbd its server */
		uv_stop(this_node->loop);
		return;
	}
	if (host_agent() == NULL || !this_node->member.is_member || getppid() != run.parent) {
		node_stop(0);
		return;
	}
	log_info("node", "shutdown requested");
	if (node_is_controller() ? repo_is_on(repo_context()) : this_node->is_leader)
		effects_agent(&(struct agent_event){.type = AGENT_BACKUP_DUE, .now_ms = e.now_ms});
	effects_agent(&e);
	node_wake();
}

static int start(struct config *config, bool has_vipd, struct err *e)
{
	struct link_handlers lh = {NULL, deliver, peers_up, peer_down, peers_refused, peers_hello, api_request, api_answered};
	struct store_handlers sh = {NULL, store_connected, store_disconnected, store_notified, NULL};

	TRY(node_start(config, has_vipd && config_needs_vipd(config), begin_stop, e));
	uv_timer_init(this_node->loop, &run.timer);
	uv_prepare_init(this_node->loop, &run.before_wait);
	uv_signal_init(this_node->loop, &run.sigterm);
	uv_signal_init(this_node->loop, &run.sigint);
	trust_files_repair(config);
	deliver_start();
	parts_start();
	TRY(node_listen(&lh, e));
	member_set_hello();
	helpers_connect();
	records_start(&sh, lease_connected);
	if (member_load(NULL))
		known_load();
	uv_signal_start(&run.sigterm, stop_asked, SIGTERM);
	uv_signal_start(&run.sigint, stop_asked, SIGINT);
	uv_prepare_start(&run.before_wait, prepare_to_wait);
	node_wake();
	return ERR_OK;
}

int control_main(struct config *config, bool has_vipd)
{
	struct err e = ERR_INIT;

	signal(SIGPIPE, SIG_IGN);
	run.parent = getppid();
	open_files_raise(FILES_WANTED);
	restart_open();
	log_keep();
	if (start(config, has_vipd, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return e.code == ERR_INVAL ? EXIT_CONFIG : 1; /* waiting does not make the files fit */
	}
	uv_run(this_node->loop, UV_RUN_DEFAULT);
	records_stop(); /* before the hub: the requests that wait for it are still there */
	link_stop(this_node->hub);
	parts_stop();
	if (alert_queue_is_sending() || tracer_is_sending() || removal_is_asking())
		_exit(this_node->exit_code); /* exit() would wait for their threads, which may take minutes */
	return this_node->exit_code;
}
