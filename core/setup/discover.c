#include "core/setup/discover.h"

#include "core/base/clock.h"
#include "core/base/listen.h"
#include "core/base/member_probe.h"
#include "core/base/try.h"
#include "core/config/roster.h"
#include "core/crypto/trust_files.h"
#include "core/os/resolve.h"
#include "core/setup/join_http.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/network.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#define LISTEN_MS 2000  /* members try to reach a missing node at least once a second */
#define BRIEF_MS  500   /* without --hosts: several of their usual attempts, which are 100 ms apart */
#define BOOT_MS   20000 /* for a host that has become reachable to start mhad */

/* ERR_EXISTS if the host is a node; otherwise the error of join_identify. */
static int ask(const struct discovery *d, const char *host, struct err *e)
{
	struct pki_subject found;

	TRY(join_identify(host, d->ports.peer, &found, e));
	return err_set(e, ERR_EXISTS,
	               "not creating a second cluster: node %s of an existing one answers at %.64s; a separate cluster needs "
	               "other addresses\n" UNATTENDED_REJOIN_HINT,
	               found.name, host, d->node, d->node);
}

/* Returns the addresses that connect to this host's peer or Raft port, as keys: json_decref(). */
static json_t *collect_callers(const struct discovery *d)
{
	const uint16_t ports[] = {d->ports.peer, d->ports.raft};
	struct pollfd listeners[] = {{.fd = -1, .events = POLLIN}, {.fd = -1, .events = POLLIN}};
	const size_t count = countof(ports);
	int64_t listen_ms = d->named->count > 0 ? LISTEN_MS : BRIEF_MS, deadline_ms;
	json_t *callers = json_object();
	struct sockaddr_storage at;

	for (size_t i = 0; i < count; i++)
		if (listen_fill(d->address, ports[i], &at))
			listeners[i].fd = listen_open(&at, CONFIG_NODES_MAX);
	network_announce(d->address); /* the members may still have the MAC address of the host that this one replaces */
	deadline_ms = clock_now_ms() + listen_ms;
	for (int64_t left_ms = listen_ms; left_ms > 0; left_ms = deadline_ms - clock_now_ms()) {
		(void)poll(listeners, count, (int)left_ms);
		for (size_t i = 0; i < count; i++) {
			char address[INET6_ADDRSTRLEN];
			socklen_t len = sizeof at;
			int fd = accept4(listeners[i].fd, (struct sockaddr *)&at, &len, SOCK_CLOEXEC);

			if (fd < 0)
				continue;
			close(fd);
			if (json_object_size(callers) < CONFIG_NODES_MAX &&
			    getnameinfo((struct sockaddr *)&at, len, address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0)
				json_object_set_new(callers, address, json_true());
		}
	}
	for (size_t i = 0; i < count; i++)
		if (listeners[i].fd >= 0)
			close(listeners[i].fd);
	return callers;
}

/* Node names need not resolve, but a cluster that has lost this host keeps connecting to its address. */
static bool is_called_by_node(const struct discovery *d, struct err *e)
{
	json_auto_t *callers = collect_callers(d);

	for (void *i = json_object_iter(callers); i != NULL; i = json_object_iter_next(callers, i))
		if (ask(d, json_object_iter_key(i), e) == ERR_EXISTS)
			return true;
	return false;
}

/* ERR_OK: the host is up and shows no sign of a cluster. ERR_EXISTS: it is a node. ERR_UNREACHABLE: that is unknown. */
static int examine(const struct discovery *d, const char *name, const char *host, struct err *e)
{
	char address[INET6_ADDRSTRLEN];
	const char *source = d->address;
	int rc = ask(d, host, e);

	if (rc == ERR_EXISTS)
		return rc;
	if (rc == ERR_UNREACHABLE)
		return err_set(e, rc,
		               "its port %u is unreachable; start that host and open the port, or leave it out of --hosts",
		               d->ports.peer);
	if (resolve_address(host, address, NULL) != ERR_OK)
		return err_set(e, ERR_UNREACHABLE, "the name does not resolve to one address; write %s=ADDRESS in --hosts",
		               name);

	if ((strchr(source, ':') == NULL) != (strchr(address, ':') == NULL))
		source = strchr(address, ':') == NULL ? "0.0.0.0" : "::";
	int error = network_connect_from(source, MEMBER_PROBE_PORT, address, d->ports.peer);

	if (error == ECONNREFUSED)
		return ERR_OK;
	if (error == EINPROGRESS)
		return err_set(e, ERR_UNREACHABLE,
		               "it has the firewall rules of a member, but mhad is stopped; start mhad there, or run `mha-vipd "
		               "--unload` if that host was reset");
	if (error == 0)
		return err_set(e, ERR_UNREACHABLE, "an unknown program listens on its port %u; stop that program",
		               d->ports.peer);
	return err_set(e, ERR_UNREACHABLE, "could not connect from port %d: %s", MEMBER_PROBE_PORT, strerror(error));
}

/* As examine, for all hosts. The error is that of a node, or else of the first host that is unknown. */
static int examine_named_hosts(const struct discovery *d, struct err *e)
{
	const struct unattended *u = d->named;
	int result = ERR_OK;

	if (is_called_by_node(d, e))
		return ERR_EXISTS;
	for (unsigned i = 0; i < u->count; i++) {
		struct err found = ERR_INIT;

		if (strcmp(u->hosts[i].node, d->node) == 0 || examine(d, u->hosts[i].node, u->addresses[i], &found) == ERR_OK)
			continue;
		if (found.code == ERR_EXISTS)
			return err_set(e, ERR_EXISTS, "%s", found.text);
		if (result == ERR_OK)
			result = err_set(e, ERR_UNREACHABLE, "%.64s, which may already have a cluster: %s", u->addresses[i],
			                 found.text);
	}
	return result;
}

/* A booting member looks like a new host until mhad starts, so a host that was unknown is asked for BOOT_MS more. */
static int ask_named_hosts(const struct discovery *d, struct err *e)
{
	int64_t deadline_ms = clock_now_ms() + d->timeout_ms, booted_ms = 0;
	struct err shown = ERR_INIT;

	for (;;) {
		int rc = examine_named_hosts(d, e);

		if (rc == ERR_EXISTS || (rc == ERR_OK && clock_now_ms() >= booted_ms))
			return rc;
		if (rc != ERR_OK && clock_now_ms() >= deadline_ms)
			return err_wrap(e, "not creating a cluster: could not ask a named host");
		if (rc != ERR_OK) {
			if (strcmp(shown.text, e->text) != 0)
				dialog_say("waiting for %s", e->text);
			shown = *e;
			booted_ms = clock_now_ms() + BOOT_MS;
		}
		TRY(dialog_check_interrupt(e));
	}
}

int discover_cluster(const struct discovery *d, struct err *e)
{
	if (d->vip != NULL && network_connect(d->vip, d->ports.peer) == 0 && ask(d, d->vip, e) == ERR_EXISTS)
		return ERR_EXISTS;
	if (d->named->count > 0)
		return ask_named_hosts(d, e);
	return d->is_new && is_called_by_node(d, e) ? ERR_EXISTS : ERR_OK;
}

static int compare_named_hosts(const struct discovery *d, const struct roster *roster, struct err *e)
{
	const struct unattended *u = d->named;
	struct pki_subject found;

	for (unsigned i = 0; i < u->count; i++)
		if (!unattended_was_admitted(roster, u->hosts[i].node) &&
		    join_identify(u->addresses[i], d->ports.peer, &found, NULL) == ERR_OK &&
		    strcmp(found.uuid, roster->uuid) != 0)
			return unattended_refuse_other_cluster(roster->uuid, u->addresses[i], found.uuid, e);
	return ERR_OK;
}

int discover_from_config(struct discovery d, const struct config *c, struct err *e)
{
	struct roster roster;

	d.node = c->node;
	d.address = c->address;
	d.ports = c->ports;
	if (roster_load(c, &roster, NULL) == ERR_OK)
		return compare_named_hosts(&d, &roster, e);
	if (trust_files_has(c, TRUST_CERT)) /* an interrupted run has created the cluster */
		return ERR_OK;
	return discover_cluster(&d, e);
}
