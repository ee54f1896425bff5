/* The control process: builds its parts, runs the loop, turns what arrives into events. */
#include "core/run/control_main.h"

#include "core/base/boot_id.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/save.h"
#include "core/crypto/trust_files.h"
#include "core/jobs/child_exits.h"
#include "core/run/control.h"
#include "core/node/restart.h"
#include "core/jobs/trust.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

_Static_assert(CONFIG_INSTANCES_MAX <= AGENT_MAX_INSTANCES, "the agent has room for every instance of node.yaml");

#define EXIT_CONFIG     78
#define HOUSEKEEPING_MS 100 /* while something is under way */
#define CALM_MS         400 /* else */
#define ALONG_MS        200 /* after so long it is done along with whatever has woken the process */
#define ALONE_MS        10000
#define RELEASE_MS      2000
#define STOP_LIMIT_MS   8000 /* besides what a clean stop of the servers may take */

static uint64_t random_u64(void)
{
	uint64_t v = 0;

	while (getrandom(&v, sizeof v, 0) != (ssize_t)sizeof v)
		;
	return v & INT64_MAX; /* it travels as a JSON integer */
}

/* --- voter set on disk: a restarted control process starts from the newest set it ever knew --- */

static void voters_path(const struct control *c, char *buf, size_t size)
{
	snprintf(buf, size, "%s/store/voters", c->config->state_dir);
}

static void load_voters(struct control *c)
{
	char path[512], line[1024] = "", names[900];
	struct voter_set v = {0};
	FILE *f;

	voters_path(c, path, sizeof path);
	f = fopen(path, "re");
	if (f == NULL)
		return;
	if (fgets(line, sizeof line, f) != NULL && sscanf(line, "%" SCNu64 " %899s", &v.number, names) == 2) {
		if (codec_set_parse(c->config, names, &v.members))
			agent_set_voters(c->agent, &v);
	}
	fclose(f);
}

bool control_save_voters(struct control *c)
{
	const struct voter_set *v = agent_voters(c->agent);
	char names[900], line[960], path[512];
	struct err e = ERR_INIT;

	voters_path(c, path, sizeof path);
	snprintf(line, sizeof line, "%" PRIu64 " %s\n", v->number,
	         codec_set_format(c->config, v->members, names, sizeof names));
	if (v->number == 0 || save_file(path, line, strlen(line), 0640, &e) == ERR_OK)
		return true;
	if (c->is_set_saved)
		log_error("membership",
		          "could not save voter set %" PRIu64 ": %s -> this node grants no leases until it is saved", v->number,
		          e.text);
	return false;
}

/* --- this node as a member --- */

void control_set_hello(struct control *c)
{
	json_t *o = json_pack("{s:s,s:s,s:s,s:s,s:I}", "cluster", c->config->cluster, "node", c->config->node, "address",
	                      c->config->address, "uuid", c->member.uuid, "boot", (json_int_t)c->clones.own_boot);
	char *json = json_dumps(o, JSON_COMPACT);

	link_set_hello(c->hub, json);
	free(json);
	json_decref(o);
}

static void start_agent(struct control *c)
{
	struct agent_node nodes[MAX_NODES];
	struct agent_instance *instances = mem_alloc((c->config->instances_count + 1) * sizeof *instances);
	struct agent_setup s = {.profile = c->member.profile,
	                        .self = c->self,
	                        .node_count = (int)c->config->nodes_count,
	                        .nodes = nodes,
	                        .instance_count = (int)c->config->instances_count,
	                        .instances = instances,
	                        .incarnation = random_u64(),
	                        .boot = c->clones.own_boot,
	                        .has_vipd = c->vipd != NULL,
	                        .watchdog = fencing_watchdog_mode(c)};
	unsigned i;

	nodes_fill_agent(c, nodes);
	for (i = 0; i < c->config->instances_count; i++) {
		str_copy(instances[i].group, sizeof instances[i].group, c->config->instances[i].group);
		instances[i].port = c->config->instances[i].port;
		instances[i].failsafe = nodes_load_failsafe(c, instances[i].group);
	}
	c->agent = agent_new(&s, clock_now_ms());
	c->is_set_saved = true;
	free(instances);
	load_voters(c);
}

static void tell_agent_what_is_up(struct control *c)
{
	struct agent_event e = {.now_ms = clock_now_ms()};
	unsigned i;

	for (i = 0; i < c->config->instances_count; i++) {
		if (!child_sock_is_up(c->dbds[i].sock))
			continue;
		e.type = AGENT_DBD_UP;
		e.u.dbd.instance = (int)i;
		effects_agent(c, &e);
	}
	if (c->vipd != NULL && child_sock_is_up(c->vipd)) {
		e.type = AGENT_VIPD_UP;
		effects_agent(c, &e);
	}
}

bool control_load_member(struct control *c, struct err *e)
{
	char path[512];
	const char *uuid, *id, *profile, *address, *state;
	json_t *o;

	snprintf(path, sizeof path, "%s/store/node.json", c->config->state_dir);
	o = json_load_file(path, 0, NULL);
	if (o == NULL) {
		(void)err_set(e, ERR_NOTFOUND, "%s does not exist yet", path);
		return false;
	}
	uuid = json_string_value(json_object_get(o, "cluster_uuid"));
	id = json_string_value(json_object_get(o, "id"));
	profile = json_string_value(json_object_get(o, "profile"));
	address = json_string_value(json_object_get(o, "address"));
	str_copy(c->member.raft_id, sizeof c->member.raft_id, id != NULL ? id : "");
	if (address != NULL)
		str_copy(c->member.raft_address, sizeof c->member.raft_address, address);
	else
		snprintf(c->member.raft_address, sizeof c->member.raft_address, "%s:%u", c->config->address,
		         c->config->ports.raft);
	/* "initialising": a backup may still be loaded, and when that fails the node is fresh again. "embedded": an
	 * application's own, for `cluster init`. */
	state = json_string_value(json_object_get(o, "state"));
	if (!c->member.is_member && (state == NULL || (strcmp(state, "initialising") != 0 && strcmp(state, "embedded") != 0)) &&
	    uuid != NULL && uuid[0] != '\0' && profile != NULL && profile_find(profile) != NULL) {
		str_copy(c->member.uuid, sizeof c->member.uuid, uuid);
		c->member.profile = profile_find(profile);
		c->member.is_member = true;
		log_info("node", "member of cluster %s (%s), profile %s", c->config->cluster, uuid, profile);
		control_set_hello(c);
		nodes_forget_others(c);
		start_agent(c);
		tell_agent_what_is_up(c);
	}
	json_decref(o);
	return c->member.is_member;
}

/* --- what arrives --- */

static void frame_came(void *arg, const char *peer, const char *json, size_t len)
{
	if (!forward_frame(arg, peer, json, len))
		deliver(arg, peer, json, len);
}

/* --- store --- */

static void store_connected(void *arg)
{
	struct control *c = arg;

	store_session_query(c->store, "LISTEN mha_leader", 5000, NULL, NULL);
	store_session_query(c->store, "LISTEN " STORE_ASK_CHANNEL, 5000, NULL, NULL);
	release_store_connected(c);
	nodes_tell_store(c);
	upgrade_connected(c);
}

static void store_disconnected(void *arg, const char *reason)
{
	struct control *c = arg;

	log_warn("store", "session lost: %s", reason);
	c->is_leader = false;
	c->leader_change = 0;
	c->subscribers.count = 0;
	if (c->leadership != LEADERSHIP_NONE)
		leadership_lost(c, "the store session was lost");
}

static void store_notified(void *arg, const char *channel, const char *payload)
{
	if (strcmp(channel, "mha_leader") == 0)
		leadership_notified(arg, payload);
	else if (strcmp(channel, STORE_ASK_CHANNEL) == 0)
		store_ask_came(arg, payload);
}

/* --- time --- */

/* A node that nobody links with waits for ever; the administrator should not have to guess why. */
static void say_alone(struct control *c, int64_t now)
{
	unsigned i;

	if (c->is_alone_said || c->config->nodes_count < 2 || now - c->start_ms < ALONE_MS)
		return;
	c->is_alone_said = true;
	for (i = 0; i < c->config->nodes_count; i++)
		if (link_is_up(c->hub, c->config->nodes[i].name))
			return;
	if (c->member.is_member)
		log_warn("node",
		         "no other node has connected: check that they are running, that the network works, and that node %s "
		         "has not been removed from the cluster",
		         c->config->node);
	else
		log_warn("node", "no other node has connected: check that they are running and know %s at %s", c->config->node,
		         c->config->address);
}

/* The voters hold the controller's lease for this node until they hear that it has given it back. */
static bool is_stop_over(const struct control *c, int64_t now)
{
	int64_t since_ms = now - c->stop_ms;

	if (!c->is_stopping || (c->release.generation != 0 && since_ms < RELEASE_MS))
		return false;
	return c->agent == NULL || agent_is_stopped(c->agent) || since_ms > config_stop_ms(c->config) + STOP_LIMIT_MS;
}

static void work_time(struct control *c)
{
	struct agent_event ae = {.type = AGENT_TICK, .now_ms = clock_now_ms()};
	struct event ce = {.type = EVENT_TICK, .now_ms = ae.now_ms};

	c->worked_ms = ae.now_ms;
	if (!c->member.is_member) {
		if (!control_load_member(c, NULL))
			effects_fresh_heartbeat(c);
	} else {
		effects_agent(c, &ae);
		if (!c->is_set_saved)
			c->is_set_saved = control_save_voters(c);
	}
	say_alone(c, ae.now_ms);
	if (peers_is_outcast(c, ae.now_ms))
		control_exit(c, EXIT_CONFIG);
	effects_controller(c, &ce);
	leadership_tick(c);
	if (!c->is_stopping)
		store_watch_tick(&c->store_watch, c->config, ae.now_ms);
	membership_tick(c->membership);
	nodes_tick(c);
	trust_tick(c);
	own_configs_tick(c->own_configs);
	group_configs_tick(c);
	restarts_tick(c);
	upgrade_tick(c);
	disk_tick(c);
	address_tick(c);
	vip_monitor_tick(c->vip_monitor);
	backups_tick(c->backups);
	standing_tick(c);
	stored_marks_tick(c);
	clones_tick(c);
	child_exits_tick(c);
	store_state_tick(c);
	history_tick(c);
	fencing_tick(c);
	forward_tick(c, ae.now_ms);
	api_tick(c, ae.now_ms);
	if (is_stop_over(c, ae.now_ms))
		uv_stop(c->loop);
}

static void timer_fired(uv_timer_t *t)
{
	struct control *c = t->data;

	work_time(c);
	control_arm(c);
}

void control_arm(struct control *c)
{
	c->is_arm_due = true;
}

/* Counted from the last time, or a node that hears something often enough would never come to it. */
static int64_t housekeeping_at_ms(const struct control *c, int64_t now)
{
	bool is_calm = c->member.is_member && !c->is_stopping && (!c->is_leader || c->leadership == LEADERSHIP_ACTIVE);

	if (is_calm && now - c->worked_ms >= ALONG_MS)
		return now;
	return c->worked_ms + (is_calm ? CALM_MS : HOUSEKEEPING_MS);
}

static void prepare_to_wait(uv_prepare_t *p)
{
	struct control *c = p->data;
	int64_t now = clock_now_ms(), when = housekeeping_at_ms(c, now);

	decisions_flush(c);
	if (c->agent != NULL && agent_is_stopping(c->agent))
		control_stop(c, 0);
	if (!c->is_arm_due)
		return;
	c->is_arm_due = false;
	if (c->agent != NULL && agent_deadline(c->agent) < when)
		when = agent_deadline(c->agent);
	if (c->ctl != NULL && ctl_deadline(c->ctl) < when)
		when = ctl_deadline(c->ctl);
	if (c->watchdog.is_answer_due)
		when = now;
	if (c->is_leader && c->leadership == LEADERSHIP_NONE && c->retry_ms > now && c->retry_ms < when)
		when = c->retry_ms;
	uv_update_time(c->loop);
	uv_timer_start(&c->timer, timer_fired, when > now ? (uint64_t)(when - now) : 0, 0);
}

void control_exit(struct control *c, int code)
{
	c->exit_code = code;
	uv_stop(c->loop);
}

void control_stop(struct control *c, int code)
{
	struct agent_event e = {.type = AGENT_STOP, .now_ms = clock_now_ms()};

	if (c->is_stopping)
		return;
	log_info("node", "stopping");
	c->exit_code = code;
	c->is_stopping = true;
	c->stop_ms = e.now_ms;
	effects_agent(c, &e);
	if (c->leadership != LEADERSHIP_NONE)
		leadership_resign(c, "this node is stopping");
	control_arm(c);
}

static void stop_asked(uv_signal_t *s, int signum)
{
	struct agent_event e = {.type = AGENT_LEAVE, .now_ms = clock_now_ms()};
	struct control *c = s->data;

	(void)signum;
	if (c->is_stopping) { /* told again: the parent ends the others, and mha-dbd its server */
		uv_stop(c->loop);
		return;
	}
	if (c->agent == NULL || !c->member.is_member || getppid() != c->parent) {
		control_stop(c, 0);
		return;
	}
	log_info("node", "shutdown requested");
	effects_agent(c, &e);
	control_arm(c);
}

static int start(struct control *c, struct err *e)
{
	struct link_handlers lh = {c, frame_came, peers_up, peers_down, peers_refused, peers_hello, api_request, api_answered};
	struct store_handlers sh = {c, store_connected, store_disconnected, store_notified};
	int rc = boot_id_get(c->config->run_dir, &c->clones.own_boot, e);

	if (rc != ERR_OK)
		return rc;
	uv_timer_init(c->loop, &c->timer);
	uv_prepare_init(c->loop, &c->before_wait);
	uv_signal_init(c->loop, &c->sigterm);
	uv_signal_init(c->loop, &c->sigint);
	c->timer.data = c->before_wait.data = c->sigterm.data = c->sigint.data = c;
	c->membership = membership_new(c);
	c->trust = trust_new(c);
	c->group_configs = group_configs_new(c);
	c->own_configs = own_configs_new(c);
	c->restarts = restarts_new(c);
	trust_files_repair(c->config);
	c->backups = backups_new(c);
	nodes_start(c);
	c->forwards = forwards_new();
	api_start(c);
	c->fencing = fencing_new(c);
	c->vip_monitor = vip_monitor_new(c);
	rc = link_start(c->loop, c->config, &lh, &c->hub, e);
	if (rc != ERR_OK)
		return rc;
	control_set_hello(c);
	helpers_connect(c);
	(void)control_load_member(c, NULL);
	c->store = store_session_new(c->loop, c->config, "mha", &sh);
	c->ledger = ledger_open(c);
	uv_signal_start(&c->sigterm, stop_asked, SIGTERM);
	uv_signal_start(&c->sigint, stop_asked, SIGINT);
	uv_prepare_start(&c->before_wait, prepare_to_wait);
	control_arm(c);
	return ERR_OK;
}

static void finish(struct control *c)
{
	unsigned i;

	ctl_free(c->ctl);
	agent_free(c->agent);
	agent_update_done(&c->agent_update);
	membership_free(c->membership);
	store_watch_done(&c->store_watch);
	trust_free(c->trust);
	group_configs_free(c->group_configs);
	own_configs_free(c->own_configs);
	restarts_free(c->restarts);
	backups_free(c->backups);
	forwards_free(c->forwards);
	api_finish(c);
	fencing_free(c->fencing);
	vip_monitor_free(c->vip_monitor);
	release_finish(c);
	for (i = 0; i < c->config->nodes_count; i++)
		heartbeat_done(&c->last[i].heartbeat);
	free(c->revoked);
	free(c->dbds);
	free(c);
}

int control_main(struct config *config, bool has_vipd)
{
	struct control *c = mem_alloc(sizeof *c);
	struct err e = ERR_INIT;
	int code;

	signal(SIGPIPE, SIG_IGN);
	c->config = config;
	c->parent = getppid();
	c->has_vipd = has_vipd && (config->vips_count > 0 || config->instances_count > 0);
	c->loop = uv_default_loop();
	c->store_watch = (struct store_watch)STORE_WATCH_INIT;
	restart_open();
	log_keep();
	c->self = codec_node(config, config->node);
	c->own_tail = &c->own_head;
	c->start_ms = clock_now_ms();
	if (start(c, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return e.code == ERR_INVAL ? EXIT_CONFIG : 1; /* waiting does not make the files fit */
	}
	uv_run(c->loop, UV_RUN_DEFAULT);
	store_session_close(c->store); /* before the hub: the requests that wait for it are still there */
	if (c->hub != NULL)
		link_stop(c->hub);
	code = c->exit_code;
	if (api_is_telling(c))
		_exit(code); /* exit() would wait for them */
	finish(c);
	return code;
}
