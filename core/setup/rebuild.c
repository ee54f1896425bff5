#include "core/setup/rebuild.h"

#include "core/base/clock.h"
#include "core/base/file.h"
#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/spawn.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/config/default_rule.h"
#include "core/config/mapping.h"
#include "core/config/roster.h"
#include "core/ipc/task_msg.h"
#include "core/setup/init_plan.h"
#include "core/setup/join_plan.h"
#include "core/setup/local_api.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/required.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define STORE_COPY "%s/rebuild.mhabackup" /* in state_dir, until the rebuild has finished */
#define POLL_US    500000

/* --- the repository --- */

static struct backup_answer *exchange(int fd, const struct backup_order *order)
{
	json_auto_t *request = backup_order_json(order);
	struct backup_answer *answer = NULL;
	AUTO(buf_done) struct buf text = {0};
	struct task_msg m;
	bool is_up = true;

	task_msg_split(request, &text);
	for (size_t at = 0; is_up && at < text.len; at += sizeof m)
		is_up = send(fd, text.data + at, sizeof m, MSG_NOSIGNAL) > 0;
	buf_clear(&text);
	while (is_up && recv(fd, &m, sizeof m, 0) > 0) {
		json_auto_t *message = NULL;

		if (task_msg_join(&text, &m, &message))
			answer = backup_answer_read(message);
		if (answer != NULL && answer->is_done)
			break;
		backup_answer_set(&answer, NULL);
	}
	return answer;
}

static int ask_worker(const struct backup_order *order, struct backup_answer **ret, struct err *e)
{
	char program[PATH_MAX];
	const char *argv[] = {host_program("mha-dbd", program), "--store-task", NULL};
	struct spawn_opts o = SPAWN_INIT;
	struct spawned worker;
	int pair[2], rc;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return err_sys(e, errno, "could not create a socket");
	fcntl(pair[1], F_SETFL, O_NONBLOCK);
	o.argv = argv;
	o.keep_fds[o.keep_fd_count++] = pair[1];
	o.new_session = true;
	rc = spawn_start(&o, &worker, e);
	close(pair[1]);
	if (rc == ERR_OK)
		*ret = exchange(pair[0], order);
	close(pair[0]); /* which ends the worker */
	TRY(rc);
	close(worker.pidfd);
	waitpid(worker.pid, NULL, 0);
	if (*ret == NULL)
		return err_set(e, ERR_IO, "mha-dbd exited before it had read the repository");
	if ((*ret)->error[0] != '\0')
		return err_set(e, ERR_REFUSED, "%s", (*ret)->error);
	return ERR_OK;
}

static int map_vips(json_t *vips, const char *pairs, struct err *e)
{
	AUTO(buf_done) struct buf mapping = {0};

	if (mapping_parse(pairs, false, &mapping, e) != ERR_OK)
		return err_wrap(e, "--vip");
	for (size_t i = 0; i < json_array_size(vips); i++) {
		AUTO(free_local) char *moved = mapping_apply(mapping.data, object_text(json_array_get(vips, i), "address"));

		json_object_set_new(json_array_get(vips, i), "address", json_string(moved));
	}
	return ERR_OK;
}

static int replace_vips(json_t *layout, const char *option, struct err *e)
{
	const char *group = object_text(json_array_get(json_object_get(layout, "groups"), 0), "name");
	json_t *vips = json_object_get(layout, "vips");
	char address[INET6_ADDRSTRLEN];

	if (strchr(option, '=') != NULL)
		return map_vips(vips, option, e);
	TRY(init_read_vip(option, address, e));
	if (address[0] == '\0')
		json_array_clear(vips);
	else if (json_array_size(vips) > 1)
		return err_set(e, ERR_INVAL,
		               "the cluster had %zu VIPs: give --vip %s=NEW,... with a pair for each VIP or subnet",
		               json_array_size(vips), object_text(json_array_get(vips, 0), "address"));
	else if (json_array_size(vips) == 0)
		json_array_append_new(vips, json_pack("{s:s+}", "owner", group[0] != '\0' ? "group:" : "leader", group));
	json_object_set_new(json_array_get(vips, 0), "address", json_string(address));
	return ERR_OK;
}

int rebuild_fetch(struct rebuild *r, struct setup_options *o, struct err *e)
{
	char dir[] = "/var/tmp/mha4rdb-rebuild-XXXXXX", path[PATH_MAX], at[32];
	struct backup_order order = {.op = BACKUP_OP_GET, .work_dir = dir, .dir = path, .name = o->backup};
	struct backup_answer *answer = NULL;

	if (o->engine != NULL || o->cluster != NULL || o->group != NULL || o->port_text != NULL || o->data_dir != NULL ||
	    o->durability != NULL)
		return err_set(e, ERR_INVAL,
		               "--from takes the cluster's name and groups from the backup: omit the options for them");
	if (o->point != NULL && o->backup != NULL)
		return err_set(e, ERR_INVAL, "give either --point or --backup");
	if (o->point != NULL && (o->point[0] == '\0' || !STR_COPY(order.point.name, o->point)))
		return err_set(e, ERR_INVAL, "--point: \"%.70s\" is not the name of a restore point", o->point);
	r->credentials = json_object();
	TRY(repository_read_credentials(o->credentials, r->credentials, NULL, e));
	TRY(repository_check(o->from, r->credentials, r->address, e));
	if (mkdtemp(dir) == NULL)
		return err_sys(e, errno, "could not create a directory in /var/tmp");
	STR_COPY(r->dir, dir);
	snprintf(path, sizeof path, "%s/files", dir);
	order.repo = repository_for(r->address, r->credentials, "");
	int rc = ask_worker(&order, &answer, e);

	if (rc == ERR_OK)
		clock_format_wall(answer->at_ms, at);
	if (rc == ERR_OK && o->point != NULL) {
		r->point_groups = json_object();
		json_object_update(r->point_groups, answer->groups);
	}
	backup_repo_set(&order.repo, NULL);
	backup_answer_set(&answer, NULL);
	TRY(rc);
	snprintf(path, sizeof path, "%s/files/" REPOSITORY_LAYOUT_FILE, dir);
	r->layout = json_load_file(path, 0, NULL);
	if (!str_is_name(object_text(r->layout, "cluster")))
		return err_set(e, ERR_REFUSED, "the backup of the store has no valid " REPOSITORY_LAYOUT_FILE);
	dialog_say("cluster %s, from the store's backup of %s", object_text(r->layout, "cluster"), at);
	r->old_places = json_deep_copy(json_object_get(r->layout, "vips"));
	json_array_extend(r->old_places, json_object_get(r->layout, "nodes"));
	if (o->vip != NULL)
		TRY(replace_vips(r->layout, o->vip, e));
	if (o->profile == NULL && access(o->config, F_OK) != 0)
		o->profile = object_text(r->layout, "profile");
	return ERR_OK;
}

void rebuild_done(struct rebuild *r)
{
	struct err e = ERR_INIT;

	if (r->dir[0] != '\0' && file_remove_tree(r->dir, true, &e) != ERR_OK)
		dialog_say("warning: %s", e.text);
	json_decref(r->credentials);
	json_decref(r->layout);
	json_decref(r->point_groups);
	json_decref(r->old_places);
}

/* --- the host --- */

static int check_vips(const struct rebuild *r, uint16_t peer_port, struct err *e)
{
	const json_t *vips = json_object_get(r->layout, "vips");

	for (size_t i = 0; i < json_array_size(vips); i++) {
		const char *address = object_text(json_array_get(vips, i), "address");

		if (object_find(vips, "address", address) != json_array_get(vips, i))
			return err_set(e, ERR_INVAL, "--vip: two VIPs would have the address %s", address);
		if (network_is_answering(address, peer_port))
			return err_set(e, ERR_REFUSED,
			               "another host answers at the VIP %s: stop the old cluster, or give --vip with another "
			               "address or none",
			               address);
	}
	return ERR_OK;
}

/* The OS user of a group, or of the store if group is NULL: from the configuration, or from the plan if c is NULL. */
static const char *user_of(const struct config *c, const struct plan *p, const json_t *group)
{
	const json_t *server;

	if (group == NULL)
		return c != NULL ? c->user : PLAN_USER;
	if (c != NULL)
		return catalog_source(c, group) != NULL ? catalog_source(c, group)->os_user : NULL;
	server = object_find(p->instances, "group", object_text(group, "name"));
	if (server == NULL)
		server = object_find(p->engines, "name", object_text(group, "engine_name"));
	return object_text(server, "os_user");
}

/* restic creates private files, and a new host may give its users other IDs. The old cluster may still need those files. */
static int check_owners(const struct rebuild *r, const struct config *c, const struct plan *p, struct err *e)
{
	const json_t *groups = json_object_get(r->layout, "groups");
	char path[PATH_MAX];
	AUTO(buf_done) struct buf commands = {0};

	for (size_t i = 0; r->address[0] == '/' && i <= json_array_size(groups); i++) {
		const json_t *group = json_array_get(groups, i);
		const char *name = user_of(c, p, group);
		const struct passwd *user;
		struct stat st;

		snprintf(path, sizeof path, "%s/%s%.64s", r->address, group != NULL ? "group-" : "store",
		         object_text(group, "name"));
		if (name != NULL && (user = getpwnam(name)) != NULL && stat(path, &st) == 0 && st.st_uid != user->pw_uid &&
		    (st.st_mode & S_IRWXG) == 0)
			buf_printf(&commands, "%s\"%s\" to %s", commands.len > 0 ? ", " : "", path, name);
	}
	if (commands.len > 0)
		return err_set(e, ERR_REFUSED,
		               "this host's users have other IDs than the old cluster's: use `chown -R` to give %s (in a copy, "
		               "if the old cluster "
		               "still runs), and repeat this command",
		               commands.data);
	return ERR_OK;
}

/* Whether this is the rule that `mhad init` wrote for the old cluster's subnet, which `address` has left. */
static bool is_outdated(const struct rebuild *r, const char *rule, const char *address)
{
	char net[NETWORK_NET_BYTES], method[16];

	if (rule == NULL || (rule = strstr(rule, "host")) == NULL ||
	    sscanf(rule, "%*[hostl] all all %49s %15s", net, method) != 2 || strchr(net, '/') == NULL ||
	    !str_is_one_of(method, "scram-sha-256|md5|sha256"))
		return false;
	for (size_t i = 0; i < json_array_size(r->old_places); i++)
		if (network_contains(net, object_text(json_array_get(r->old_places, i), "address")))
			return !network_contains(net, address);
	return false;
}

/* An outdated rule with another network. */
static json_t *move_rule(const char *rule, const char *net)
{
	const char *old = strchr(rule, '/');

	while (old[-1] != ' ' && old[-1] != '\t')
		old--;
	return json_sprintf("%.*s%s%s", (int)(old - rule), rule, net, strpbrk(old, " \t"));
}

static int update_rules(const struct rebuild *r, const struct plan *p, json_t *servers, const char *net, struct err *e)
{
	for (size_t i = 0; i < json_array_size(servers); i++) {
		json_t *server = json_array_get(servers, i);
		const char *first = json_string_value(json_array_get(json_object_get(server, "hba"), 0));

		if (engine_of(object_text(server, "engine"))->has_host_accounts) {
			if (p->options->clients != NULL)
				dialog_say("warning: --clients does not apply to %s, whose accounts name their hosts",
				           object_text(server, "engine"));
			continue;
		}

		json_auto_t *rules = json_array();

		json_array_extend(rules, json_object_get(server, "hba"));
		if (net != NULL && is_outdated(r, first, net)) {
			dialog_say("the access rule \"%s\" now admits %s instead", first, net);
			json_array_set_new(rules, 0, move_rule(first, net));
		}
		TRY(init_add_rules(p, server, NULL, "", e));
		json_array_extend(rules, json_object_get(server, "hba"));
		json_object_set(server, "hba", rules);
	}
	return ERR_OK;
}

/* Clients come from the subnet of the VIP, or else from that of this host. */
static const char *client_net(const struct plan *p, const char *vip)
{
	const struct network_link *own = network_find(&p->network, p->address);

	for (size_t i = 0; vip != NULL && i < p->network.count; i++)
		if (network_contains(p->network.links[i].net, vip))
			return p->network.links[i].net;
	return own != NULL ? own->net : NULL;
}

int rebuild_plan(const struct rebuild *r, struct plan *p, struct err *e)
{
	const char *vip = json_string_value(json_object_get(json_array_get(json_object_get(r->layout, "vips"), 0), "address")),
	           *net;
	struct err first = ERR_INIT;

	STR_COPY(p->cluster, object_text(r->layout, "cluster"));
	join_plan_ports(p, r->layout);
	dialog_collect(plan_check_host(e), e, &first);
	dialog_collect(plan_choose_name(p, NULL, e), e, &first);
	dialog_collect(plan_choose_address(p, NULL, vip, e), e, &first);
	if (first.code == ERR_OK)
		dialog_say("node %s at %s", p->node, p->address);
	dialog_collect(join_plan_servers(p, r->layout, e), e, &first);
	dialog_collect(check_vips(r, p->ports.peer, e), e, &first);
	dialog_collect(check_owners(r, NULL, p, e), e, &first);
	net = client_net(p, vip);
	dialog_collect(update_rules(r, p, p->engines, net, e), e, &first);
	dialog_collect(update_rules(r, p, p->instances, net, e), e, &first);
	if (first.code != ERR_OK) { /* otherwise the installation does it */
		dialog_collect(required_provide(p->engines, e), e, &first);
		dialog_collect(required_provide(p->instances, e), e, &first);
	}
	*e = first;
	return first.code;
}

/* --- the cluster --- */

/* body is taken. */
static int post(const struct progress *p, const char *path, json_t *body, struct err *e)
{
	json_auto_t *taken = body;

	return progress_post(p, path, taken, e);
}

int rebuild_check_finished(const struct config *c, struct err *e)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof copy, STORE_COPY, c->state_dir);
	if (save_is_absent(copy))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "`mhad init --from` has not finished: repeat it, or delete %s to start without the data",
	               copy);
}

int rebuild_store(const struct rebuild *r, const struct progress *p, bool is_planned, struct err *e)
{
	const struct config *c = p->config;
	char from[PATH_MAX], copy[PATH_MAX];
	const struct passwd *user;
	struct roster roster;
	bool is_member = roster_load(c, &roster, NULL) != ERR_NOTFOUND;

	snprintf(from, sizeof from, "%s/files/" REPOSITORY_STORE_FILE, r->dir);
	snprintf(copy, sizeof copy, STORE_COPY, c->state_dir);
	if (is_member && save_is_absent(copy))
		return err_set(e, ERR_REFUSED, "this host already belongs to a cluster: use `mha-shell group restore`");
	if (!is_planned)
		TRY(check_owners(r, c, NULL, e));
	if (!is_planned && !is_member)
		TRY(check_vips(r, c->ports.peer, e));
	TRY(file_remove(copy, e));
	TRY(file_copy(from, copy, e));
	if (c->user != NULL && (user = getpwnam(c->user)) != NULL && lchown(copy, user->pw_uid, user->pw_gid) != 0)
		return err_sys(e, errno, "could not change the owner of %s", copy);
	dialog_say("restoring the store");
	TRY(post(p, "/v1/cluster/init", json_pack("{s:s,s:s,s:b}", "restore", copy, "repository", r->address, "groups", false),
	         e));
	return progress_wait(p, PROGRESS_LEADER, NULL, e);
}

static int await_restore(const struct progress *p, const char *name, struct err *e)
{
	for (int64_t progress_ms = clock_now_ms(); clock_now_ms() - progress_ms < p->timeout_ms;) {
		json_auto_t *status = NULL;
		char at[32];

		usleep(POLL_US);
		TRY(dialog_check_interrupt(e));
		if (local_api_call(p->config, "/v1/backup", NULL, &status, NULL) != ERR_OK)
			continue;

		const json_t *group = object_find(json_object_get(status, "groups"), "name", name);
		const json_t *last = json_object_get(json_object_get(group, "last"), "restore");
		const json_t *running = json_object_get(group, "running");

		if (running != NULL && json_object_get(running, "switched") == NULL)
			progress_ms = clock_now_ms();
		if (running != NULL || last == NULL)
			continue;
		if (strcmp(object_text(last, "result"), "ok") != 0)
			return err_set(e, ERR_REFUSED,
			               "group %s was not restored (%s): continue with `mha-shell group restore %s` and a "
			               "target, "
			               "or remove the group",
			               name, object_text(last, "error"), name);
		dialog_say("group %s is restored to %s", name, clock_format_wall(object_number(last, "reached_at"), at));
		if (object_text(last, "error")[0] != '\0')
			dialog_say("warning: group %s: %s", name, object_text(last, "error"));
		return ERR_OK;
	}
	return err_set(e, ERR_TIMEOUT, "the restored group %s has not started", name);
}

/* A group that cannot be restored does not keep the others from being reported. */
static int await_restores(const struct progress *p, const json_t *groups, struct err *e)
{
	size_t failed = 0;

	for (size_t i = 0; i < json_array_size(groups); i++) {
		if (await_restore(p, object_text(json_array_get(groups, i), "name"), e) == ERR_OK)
			continue;
		if (e->code != ERR_REFUSED)
			return e->code;
		dialog_say("%s", e->text);
		failed++;
	}
	if (failed > 0)
		return err_set(e, ERR_REFUSED, "could not restore %zu of %zu groups", failed, json_array_size(groups));
	return ERR_OK;
}

/* Returned: json_decref. */
static json_t *target_of(const struct rebuild *r, const char *group)
{
	json_t *backup = json_object_get(r->point_groups, group);

	if (backup == NULL && r->point_groups != NULL)
		dialog_say("warning: group %s was not running when the restore point was created, and gets its latest state",
		           group);
	return json_pack("{s:O*}", "backup", backup);
}

static int create_group(const struct rebuild *r, const struct progress *p, const json_t *group, struct err *e)
{
	const char *name = object_text(group, "name");
	json_t *body =
	        json_pack("{s:s,s:s,s:[],s:{s:s,s:o}}", "durability", object_text(group, "durability"), "on_failure",
	                  object_text(group, "on_failure"), "vips", "restore", "source", name, "target", target_of(r, name));
	char path[128];

	if (object_text(group, "engine_name")[0] != '\0')
		json_object_set(body, "engine", json_object_get(group, "engine_name"));
	else if (config_find_instance(p->config, name) == NULL)
		json_object_set(body, "engine", json_object_get(group, "engine"));
	if (json_object_get(body, "engine") != NULL && object_number(group, "port") != 0)
		json_object_set(body, "port", json_object_get(group, "port"));
	dialog_say("restoring group %s", name);
	snprintf(path, sizeof path, "/v1/groups/%.64s/create", name);
	return post(p, path, body, e);
}

/* The group's configuration has a copy of the rule that update_rules has changed, perhaps with hostssl. */
static int update_group_rules(const struct rebuild *r, const struct progress *p, const char *group, struct err *e)
{
	const struct config_instance *server = config_find_instance(p->config, group);
	char path[128], net[NETWORK_NET_BYTES];
	json_auto_t *current = NULL;
	bool is_changed = false;
	const char *first = NULL;
	json_t *rules, *rule;
	size_t i;
	int length;

	for (const struct engine *engine = engine_next(NULL); server == NULL && engine != NULL; engine = engine_next(engine))
		if (engine->has_group_rules)
			server = config_find_engine(p->config, engine->name);
	if (server != NULL && server->hba_count > 0)
		first = default_rule_find(server->hba[0], &length);
	if (first == NULL || sscanf(first, "%*[hostl] all all %49s", net) != 1)
		return ERR_OK;
	snprintf(path, sizeof path, "/v1/groups/%s/config", group);
	TRY(local_api_call(p->config, path, NULL, &current, e));
	rules = json_object_get(json_object_get(current, "config"), "hba");
	json_array_foreach(rules, i, rule) {
		const char *text = json_string_value(rule);

		if (!is_outdated(r, text, net))
			continue;
		json_array_set_new(rules, i, move_rule(text, net));
		is_changed = true;
	}
	if (!is_changed)
		return ERR_OK;
	return post(p, path,
	            json_pack("{s:O,s:O}", "base", json_object_get(current, "number"), "config",
	                      json_object_get(current, "config")),
	            e);
}

int rebuild_groups(const struct rebuild *r, const struct progress *p, struct err *e)
{
	const json_t *groups = json_object_get(r->layout, "groups"), *vips = json_object_get(r->layout, "vips");
	char copy[PATH_MAX];

	TRY(post(p, "/v1/backup/init",
	         json_pack("{s:s,s:O,s:O*,s:b}", "repository", r->address, "credentials", r->credentials, "settings",
	                   json_object_get(r->layout, "settings"), "read_only", true),
	         e));
	for (size_t i = 0; i < json_array_size(groups); i++)
		TRY(create_group(r, p, json_array_get(groups, i), e));
	for (size_t i = 0; i < json_array_size(vips); i++)
		TRY(progress_post(p, "/v1/vips/add", json_array_get(vips, i), e));
	TRY(await_restores(p, groups, e));
	for (size_t i = 0; i < json_array_size(groups); i++) {
		const char *name = object_text(json_array_get(groups, i), "name");

		if (update_group_rules(r, p, name, e) != ERR_OK)
			dialog_say("warning: group %s keeps the access rules of the old subnet: %s", name, e->text);
	}
	dialog_say("backups and the sinks of alerts are off; if the old cluster is gone for good, continue them with "
	           "`mha-shell backup init %s "
	           "--credentials FILE --force`",
	           r->address);
	snprintf(copy, sizeof copy, STORE_COPY, p->config->state_dir);
	return file_remove(copy, e);
}
