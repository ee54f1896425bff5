/* The token is used last, when the files are written and the node runs. A failure before that undoes the changes and leaves the
 * token valid. With a token that names its node and a node.yaml that the operator wrote, the command only asks for admission.
 */
#include "core/setup/join.h"

#include "core/base/listen.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/os/kernel.h"
#include "core/os/resolve.h"
#include "core/setup/admit.h"
#include "core/setup/files.h"
#include "core/setup/join_plan.h"
#include "core/setup/local_api.h"
#include "core/setup/summary.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/service.h"
#include "core/setup/system/undo.h"
#include "core/setup/unattended.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

struct join {
	struct setup_options options;
	struct token token;
	struct join_reply reply;
	struct config *config;
	bool is_fresh;  /* this run writes the configuration */
	bool is_manual; /* the operator starts the node */
	bool has_stopped_service;
};

/* A console wraps a token of several hundred characters, and users copy the command around it too. */
static int parse_pasted(char *text, struct token *ret, struct err *e)
{
	static const char *const leaders[] = {"sudo", "mhadjoin"};
	static const char trailer[] = "--stop-existing";
	char *to = text;

	for (const char *from = text; *from != '\0'; from++)
		if (strchr(" \t\r\n", *from) == NULL)
			*to++ = *from;
	*to = '\0';
	if (strlen(text) > strlen(trailer) && strcmp(to - strlen(trailer), trailer) == 0)
		*(to - strlen(trailer)) = '\0';
	text += str_bom_len(text);
	for (size_t i = 0; i < sizeof leaders / sizeof leaders[0]; i++)
		if (strncmp(text, leaders[i], strlen(leaders[i])) == 0)
			text += strlen(leaders[i]);
	return token_parse(text, ret, e);
}

/* The secret leaves the process list before anything else is done. */
static int read_token(char **args, struct token *ret, struct err *e)
{
	char text[2 * TOKEN_TEXT_MAX] = "";
	int rc;

	if (strcmp(args[0], "-") != 0 || args[1] != NULL) {
		for (; *args != NULL; args++) {
			str_copy(text + strlen(text), sizeof text - strlen(text), *args);
			explicit_bzero(*args, strlen(*args));
		}
	} else if (isatty(STDIN_FILENO) != 0) {
		fputs("join token: ", stderr);
		if (fgets(text, sizeof text, stdin) == NULL)
			text[0] = '\0';
	} else {
		text[fread(text, 1, sizeof text - 1, stdin)] = '\0';
	}
	rc = parse_pasted(text, ret, e);
	explicit_bzero(text, sizeof text);
	return rc;
}

/* The node.yaml of a node without database servers. */
static int write_minimal(struct join *j, struct err *e)
{
	const struct token *t = &j->token;
	char address[INET6_ADDRSTRLEN];
	AUTO(buf_done) struct buf b = {0};

	if (resolve_address(j->options.address, address, e) != ERR_OK)
		return err_wrap(e, "--address");
	buf_printf(&b, "cluster: %s\nnode: %s\nrole: %s\naddress: %s\n", t->cluster, t->node, node_role_names[t->role],
	           address);
	buf_printf(&b, "%stls: {mode: %s}\n", geteuid() == 0 && getpwnam(PLAN_USER) != NULL ? "user: " PLAN_USER "\n" : "",
	           tls_mode_names[t->mode]);
	TRY(save_file(j->options.config, b.data, b.len, 0644, e));
	undo_remove(j->options.config);
	dialog_say("created %s; add groups and VIPs there", j->options.config);
	j->is_manual = true;
	return ERR_OK;
}

static int install_from_layout(struct join *j, struct err *e)
{
	json_auto_t *layout = NULL;

	TRY(admit_preview(&j->token, &layout, &j->reply, e));
	AUTO(plan_free_local) struct plan *p = plan_new(&j->options);

	TRY(join_plan(p, &j->token, layout, e));
	TRY(files_install(p, e));
	for (size_t i = 0; i < p->packaged_count; i++)
		j->has_stopped_service |= p->packaged[i].is_running;
	return ERR_OK;
}

static bool has_named_token(const struct join *j)
{
	return j->options.secret_file == NULL && j->token.node[0] != '\0';
}

/* With a named token and --address, mhad(8) promises that a host that cannot be set up in full joins all the same, and that no
 * background process is started. */
static int install(struct join *j, struct err *e)
{
	bool is_explicit = has_named_token(j) && j->options.address != NULL;

	if (j->token.mode == TLS_FILES)
		return err_set(e, ERR_INVAL,
		               "%s does not exist, and this cluster uses externally issued certificates: create it with `tls: "
		               "{mode: files, ca: ..., cert: ..., key: ...}`",
		               j->options.config);
	j->is_manual = is_explicit && !service_uses_systemd(j->options.config);
	if (plan_check_host(e) != ERR_OK)
		return is_explicit ? write_minimal(j, e) : (int)e->code;
	TRY(kernel_check(e));
	TRY(files_lock(e));

	int rc = install_from_layout(j, e);

	if (rc != ERR_NOTFOUND || !is_explicit)
		return rc;
	dialog_say("warning: this node will run no database server: %s", e->text);
	return write_minimal(j, e);
}

static int compare(const struct join *j, struct err *e)
{
	const struct setup_options *o = &j->options;
	const struct config *c = j->config;
	const struct token *t = &j->token;
	bool is_named = t->node[0] != '\0';

	if (strcmp(c->cluster, t->cluster) != 0)
		return err_set(e, ERR_INVAL, "the join token is for cluster \"%s\", but %s has cluster: %s", t->cluster,
		               o->config, c->cluster);
	if (is_named && strcmp(c->node, t->node) != 0)
		return err_set(e, ERR_INVAL, "the join token is for node \"%s\", but %s has node: %s", t->node, o->config,
		               c->node);
	if (c->role != t->role && (is_named || !config_is_arbiter(c)))
		return err_set(e, ERR_INVAL, "the join token of node \"%s\" is for role %s, but %s has role: %s", c->node,
		               node_role_names[t->role], o->config, node_role_names[c->role]);
	if (o->role != NULL && strcasecmp(o->role, node_role_names[c->role]) != 0)
		return err_set(e, ERR_INVAL, "node \"%s\" has role %s, but --role is %s", c->node, node_role_names[c->role],
		               o->role);
	if (c->tls.mode != t->mode)
		return err_set(e, ERR_INVAL, "the cluster's tls mode is \"%s\", but %s has \"%s\"", tls_mode_names[t->mode],
		               o->config, tls_mode_names[c->tls.mode]);
	TRY(options_compare(o, c, e));
	/* The cluster would look for the node there. */
	if (!listen_is_here(c->address))
		return err_set(e, ERR_INVAL, "%s has address: %s, which is not configured on any interface of this host",
		               o->config, c->address);
	return ERR_OK;
}

static int admit_only(struct join *j, struct err *e)
{
	TRY(admit_node(j->config, &j->token, &j->reply, e));
	undo_commit();
	printf("node \"%s\" was admitted to cluster \"%s\". A running mhad continues automatically; otherwise start it: mhad "
	       "--config %s\n",
	       j->config->node, j->config->cluster, j->options.config);
	return ERR_OK;
}

/* If the new servers do not start, the node leaves again so that the stopped service can return. Once it has seen a leader the
 * cluster may depend on it, and then it stays unless the leader agrees. */
static int replace_service(struct join *j, const struct progress *progress, struct err *e)
{
	char path[NAME_BYTES + sizeof "/v1/nodes//remove"];
	int rc = progress_wait(progress, PROGRESS_LEADER, NULL, e);
	bool has_seen_leader = rc == ERR_OK;

	if (has_seen_leader)
		rc = progress_wait(progress, PROGRESS_SERVERS, NULL, e);
	if (rc == ERR_OK)
		return ERR_OK;
	snprintf(path, sizeof path, "/v1/nodes/%s/remove", j->config->node);
	json_auto_t *body = json_object();

	if (local_api_call(j->config, path, body, NULL, NULL) == ERR_OK)
		str_copy(j->reply.hint, sizeof j->reply.hint,
		         "this host leaves the cluster; get a new token with `mha-shell node add`");
	else if (!has_seen_leader)
		snprintf(j->reply.hint, sizeof j->reply.hint,
		         "on a member, run `mha-shell node remove %s`, and get a new token with `mha-shell node add`",
		         j->config->node);
	else
		undo_commit();
	return rc;
}

static int start_and_admit(struct join *j, struct err *e)
{
	const struct progress progress = {.config = j->config,
	                                  .timeout_ms = j->options.timeout_ms,
	                                  .is_repeated = !j->is_fresh,
	                                  .is_unattended = j->options.secret_file != NULL};
	const char *path = j->options.config;

	TRY(admit_check_not_removed(j->config, e));
	if (!j->is_fresh)
		TRY(service_check(path, e));
	TRY(service_start(j->config, path, j->is_fresh, e));
	TRY(progress_wait_for_node(&progress, e));
	TRY(dialog_check_interrupt(e));
	if (admit_is_member(j->config, &j->token)) {
		dialog_say("this host is already a member of cluster %s; the token is not needed", j->config->cluster);
	} else {
		dialog_say("joining cluster %s", j->config->cluster);
		TRY(admit_node(j->config, &j->token, &j->reply, e));
	}
	snprintf(j->reply.hint, sizeof j->reply.hint,
	         "this host is a member and keeps trying; see `mha-shell cluster status` and %s, then run this command again",
	         service_log());
	if (j->has_stopped_service)
		TRY(replace_service(j, &progress, e));
	undo_commit();
	return summary_wait_and_print(&progress, path, e);
}

static int run(struct join *j, struct err *e)
{
	const char *path = j->options.config;

	if (j->options.secret_file != NULL)
		TRY(unattended_token(&j->options, &j->token, e));
	else
		TRY(read_token(j->options.token, &j->token, e));
	j->is_fresh = access(path, F_OK) != 0;
	j->is_manual = !j->is_fresh && has_named_token(j) && !files_is_generated(path);
	if (j->is_fresh)
		TRY(install(j, e));
	else if (!j->is_manual)
		TRY(files_lock(e));
	TRY(config_load_fresh(path, &j->config, e));
	TRY(compare(j, e));
	return j->is_manual ? admit_only(j, e) : start_and_admit(j, e);
}

int join_main(int argc, char **argv)
{
	struct join j = {0};
	struct err e = ERR_INIT;
	int rc = options_parse(SETUP_JOIN, argc, argv, &j.options);

	if (rc >= 0)
		return rc;
	rc = run(&j, &e);
	explicit_bzero(&j.token, sizeof j.token);
	if (rc != ERR_OK) {
		dialog_say("mhad: %s", e.text);
		if (j.reply.hint[0] != '\0')
			dialog_say("hint: %s", j.reply.hint);
		undo_all();
	}
	config_free(j.config);
	return dialog_exit_code(rc);
}
