#include "core/host/proposal_check.h"

#include "core/base/listen.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/catalog.h"
#include "core/host/helpers.h"
#include "core/host/own_catalog.h"
#include "core/host/own_config.h"
#include "core/host/vip_claims.h"
#include "core/node/node.h"
#include "core/node/outbox.h"

#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <netdb.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct check {
	int leader;
	json_t *frame; /* owned */
	json_int_t id;
	bool runs_group;
	bool has_asked;            /* mha-vipd */
	unsigned pending;          /* replies from mha-vipd */
	struct err e;              /* the first refusal */
	uint16_t port, other_port; /* of the group, and the one to try instead if this host cannot use it; 0: none */
};

/* --- the instance --- */

/* What this user may not look at is left to mha-dbd. */
static int check_directory(const char *key, const char *path, struct err *e)
{
	struct stat st;

	if (path[0] != '\0' && (stat(path, &st) == 0 ? !S_ISDIR(st.st_mode) : errno != EACCES))
		return err_set(e, ERR_REFUSED, "%s \"%s\" of node.yaml is not a directory", key, path);
	return ERR_OK;
}

/* The state that a removed group has left belongs to the user of its server. */
static int check_user(const struct config_instance *source, const char *group, struct err *e)
{
	const struct passwd *pw = source->os_user != NULL ? getpwnam(source->os_user) : NULL;
	char path[PATH_MAX];
	struct stat st;

	if (source->os_user != NULL && pw == NULL)
		return err_set(e, ERR_REFUSED, "the OS user \"%s\" does not exist", source->os_user);
	snprintf(path, sizeof path, "%s/dbd/%s", this_node->config->state_dir, group);
	if (pw != NULL && stat(path, &st) == 0 && st.st_uid != pw->pw_uid && st.st_uid != 0 && st.st_uid != geteuid())
		return err_set(e, ERR_REFUSED, "group %s ran here as another OS user than \"%s\": choose another name", group,
		               source->os_user);
	return ERR_OK;
}

static int check_instance(const json_t *group, const struct config_instance *source, struct err *e)
{
	const struct config *c = this_node->config;
	const struct config_instance *present = config_find_instance(c, object_text(group, "name"));
	const json_t *known = object_find(json_object_get(own_catalog(), "groups"), "name", object_text(group, "name"));
	json_int_t port = object_number(group, "port");

	if (present != NULL && known != NULL)
		return err_set(e, ERR_REFUSED, "the removed group %s is still being stopped: try again", present->group);
	if (strcmp(source->engine, object_text(group, "engine")) != 0)
		return err_set(e, ERR_REFUSED, "node.yaml has engine %s for it, not %s", source->engine,
		               object_text(group, "engine"));
	if (port != 0 && port != catalog_port(c, group))
		return err_set(e, ERR_REFUSED, "node.yaml lists the instance with port %u, not %d", source->port, (int)port);
	TRY(catalog_check_room(c, group, e));
	TRY(check_user(source, object_text(group, "name"), e));
	if (!bin_dir_has_successor(source->bin_dir))
		TRY(check_directory("bin_dir", source->bin_dir, e));
	/* A removed group has no mha-dbd that could check a running server, and its next one would stop that server at once. */
	if (known != NULL && !catalog_is_template(c, source) && listen_is_in_use("0.0.0.0", source->port))
		return err_set(e, ERR_REFUSED, "a server is running on port %u: stop it before you bring back a removed group",
		               source->port);
	if (!catalog_is_template(c, source)) /* a server that is running there is adopted */
		return ERR_OK;
	if (listen_is_in_use("0.0.0.0", (uint16_t)port))
		return err_set(e, ERR_REFUSED,
		               "another program listens on port %d: stop it, or choose another port with --port", (int)port);
	return check_directory("data_root", source->data_dir, e);
}

static int check_group(const json_t *group, struct check *k)
{
	const struct config_instance *source = catalog_source(this_node->config, group);
	const char *engine = object_text(group, "engine_name");

	k->runs_group = source != NULL;
	if (source != NULL) {
		k->port = catalog_port(this_node->config, group);
		if (catalog_free_port(this_node->config, source->engine, k->port) != k->port ||
		    listen_is_in_use("0.0.0.0", k->port))
			k->other_port = catalog_free_port(this_node->config, source->engine, k->port + 1U);
		return check_instance(group, source, &k->e);
	}
	if (engine[0] == '\0' || config_is_arbiter(this_node->config))
		return ERR_OK;
	return err_set(&k->e, ERR_REFUSED, "`engines` in node.yaml has no entry named \"%s\": add one and restart mhad",
	               engine);
}

/* --- mha-vipd --- */

static void answer(struct check *k)
{
	AUTO(free_local) char *text = str_utf8(k->e.text);

	if (k->has_asked)
		vip_claims_send(); /* ends the claims of this check */
	outbox_send_object(k->leader, json_pack("{s:s,s:I,s:s,s:b,s:i}", "t", "proposal-checked", "id", k->id, "refusal", text,
	                                        "runs", k->runs_group, "other_port", k->other_port));
	json_decref(k->frame);
	free(k);
}

static void replied(void *arg, const struct vip_msg *reply)
{
	struct check *k = arg;

	if (k->e.code == ERR_OK && reply == NULL)
		(void)err_set(&k->e, ERR_TIMEOUT, "mha-vipd is not responding");
	else if (k->e.code == ERR_OK && (reply->rc != ERR_OK || (reply->flags & VIP_F_CONFLICT) != 0))
		(void)err_set(&k->e, ERR_REFUSED, "%s", reply->text);
	if (reply != NULL && reply->port_count == 1 && reply->ports[0] != k->port)
		k->other_port = reply->ports[0];
	if (--k->pending > 0)
		return;
	answer(k);
	outbox_drain();
}

static void ask(struct check *k, struct vip_msg *m)
{
	k->has_asked = true;
	if (vip_claims_ask(m, replied, k))
		k->pending++;
	else if (k->e.code == ERR_OK)
		(void)err_set(&k->e, ERR_UNREACHABLE, "mha-vipd is unavailable");
}

/* Claiming shows whether vip.allow permits it, and a probe whether another machine uses an address. */
static void ask_vipd(struct check *k, const json_t *vips)
{
	struct vip_msg claim = {.type = VIP_CLAIM};

	if (k->runs_group)
		claim.ports[claim.port_count++] = k->port;
	for (size_t i = 0; i < json_array_size(vips) && i < VIP_MSG_ADDRS; i++)
		vip_addr_fill(&claim.addrs[claim.addr_count++], json_string_value(json_array_get(vips, i)));
	ask(k, &claim);
	for (unsigned i = 0; i < claim.addr_count; i++)
		ask(k, &(struct vip_msg){.type = VIP_PROBE, .addr_count = 1, .unchecked = 1, .addrs = {claim.addrs[i]}});
}

/* Not by bind(), which succeeds for any address with ip_nonlocal_bind. */
static bool is_configured(const char *address)
{
	char host[NI_MAXHOST];
	struct ifaddrs *list;
	bool is_found = false;

	if (getifaddrs(&list) != 0)
		return listen_is_here(address);
	for (const struct ifaddrs *a = list; a != NULL && !is_found; a = a->ifa_next)
		is_found = a->ifa_addr != NULL &&
		           getnameinfo(a->ifa_addr,
		                       a->ifa_addr->sa_family == AF_INET ? sizeof(struct sockaddr_in)
		                                                         : sizeof(struct sockaddr_in6),
		                       host, sizeof host, NULL, 0, NI_NUMERICHOST) == 0 &&
		           strcmp(host, address) == 0;
	freeifaddrs(list);
	return is_found;
}

static int check_addresses(const json_t *vips, struct err *e)
{
	for (size_t i = 0; i < json_array_size(vips); i++) {
		const char *address = json_string_value(json_array_get(vips, i));

		if (address == NULL)
			return err_set(e, ERR_PROTOCOL, "a VIP is not a text");
		if (is_configured(address))
			return err_set(e, ERR_REFUSED, "address %s is already configured on this host", address);
	}
	return ERR_OK;
}

/* The result is also in k->e, to which mha-vipd's replies may add. */
static int check(const json_t *frame, struct check *k)
{
	const json_t *group = json_object_get(frame, "group"), *vips = json_object_get(frame, "vips");
	char owner[NAME_SIZE + 16];

	if (vips == NULL)
		return ERR_OK;
	TRY(check_addresses(vips, &k->e));
	if (group != NULL)
		TRY(check_group(group, k));
	STR_COPY(owner, object_text(frame, "owner"));
	if (group != NULL ? !k->runs_group : !catalog_is_served(this_node->config, &(struct config_vip){.owner = owner}))
		return ERR_OK;
	if (helpers_vipd() != NULL)
		ask_vipd(k, vips);
	else if (json_array_size(vips) > 0)
		return err_set(&k->e, ERR_REFUSED,
		               "VIP support is off: it requires root, and an entry of `engines`, `instances` or `vips` in "
		               "node.yaml");
	return k->e.code;
}

static void adoption_checked(void *arg, const struct err *e)
{
	struct check *k = arg;

	k->e = *e;
	if (e->code == ERR_OK)
		(void)check(k->frame, k);
	if (k->pending == 0)
		answer(k);
}

void proposal_check_frame(int node, const char *, const json_t *frame)
{
	const json_t *adopt = json_object_get(frame, "adopt");
	const struct config *c = this_node->config;
	struct check *k = mem_alloc(sizeof *k);

	*k = (struct check){.leader = node, .frame = json_deep_copy(frame), .id = object_number(frame, "id")};
	if (strcmp(object_text(adopt, "node"), c->node) == 0 && config_find_instance(c, object_text(adopt, "name")) != NULL)
		own_config_check_adoption(object_text(adopt, "name"), adoption_checked, k);
	else
		adoption_checked(k, &k->e);
}
