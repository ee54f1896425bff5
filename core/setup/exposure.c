#include "core/setup/exposure.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/os/resolve.h"
#include "core/setup/system/dialog.h"

#include <stdio.h>
#include <string.h>

#define NAMES_MAX 120 /* bytes of an error; the dialog shows the whole list */

/* Who can connect after the adoption, and could not before. */
struct opening {
	bool network, loopback;
};

/* Where the server has listened: numeric addresses, with 0.0.0.0 and :: for all of a family. */
static json_t *resolve_listened(const json_t *survey)
{
	const json_t *names = json_object_get(survey, "listen");
	json_t *addresses = json_array();

	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		char address[INET6_ADDRSTRLEN];

		if (strcmp(name, "*") == 0) {
			json_array_append_new(addresses, json_string("0.0.0.0"));
			json_array_append_new(addresses, json_string("::"));
		} else if (resolve_address(name, address, NULL) == ERR_OK) {
			json_array_append_new(addresses, json_string(address));
		}
	}
	return addresses;
}

/* Whether the clients that can reach `address` could reach the server before. */
static bool was_served(const struct plan *p, const json_t *listened, const char *address)
{
	const char *all = strchr(address, ':') != NULL ? "::" : "0.0.0.0";

	for (size_t i = 0; i < json_array_size(listened); i++) {
		const char *old = json_string_value(json_array_get(listened, i));
		const struct network_link *link = network_find(&p->network, old);

		if (strcmp(old, all) == 0 || (resolve_is_loopback(old) && resolve_is_loopback(address)))
			return true;
		if (link != NULL && network_contains(link->net, address))
			return true;
	}
	return false;
}

/* The logins of one kind that become reachable. With a password, those for this host do not count: they replace the socket. */
static void list_opened(const json_t *logins, bool has_credential, struct opening opening, struct buf *out)
{
	for (size_t i = 0; i < json_array_size(logins); i++) {
		const json_t *login = json_array_get(logins, i);
		bool is_opened = opening.network;

		if (json_is_true(json_object_get(login, "is_local")))
			is_opened = opening.loopback && !has_credential;
		if (!is_opened || json_is_true(json_object_get(login, "has_credential")) != has_credential)
			continue;
		if (out->len == 0)
			dialog_say("what would become reachable, %s a password:", has_credential ? "with" : "without");
		dialog_say("  %s", object_text(login, "name"));
		if (out->len < NAMES_MAX)
			buf_printf(out, "%s%.*s", out->len > 0 ? "; " : "", NAMES_MAX, object_text(login, "name"));
	}
}

/* e has the refusal. */
static int ask_to_open(const struct plan *p, const struct err *e)
{
	if (p->options->open_accounts || dialog_confirm(e, "let other hosts reach them?"))
		return ERR_OK;
	return ERR_REFUSED;
}

static int check_logins(const struct plan *p, struct opening opening, struct err *e)
{
	const json_t *logins = json_object_get(p->survey, "logins");
	AUTO(buf_done) struct buf names = {0};

	if (logins == NULL && opening.network) {
		(void)err_set(e, ERR_REFUSED,
		              "other hosts would reach its accounts, which could not be read: start the server and let root "
		              "log in through its socket, or make sure that each has a password and give --open-accounts");
		return ask_to_open(p, e);
	}
	list_opened(logins, false, opening, &names);
	if (names.len > 0)
		return err_set(e, ERR_REFUSED,
		               "it would answer at more addresses, where these need no password: %s; require a password, or "
		               "remove them",
		               names.data);
	list_opened(logins, true, opening, &names);
	if (names.len == 0)
		return ERR_OK;
	(void)err_set(e, ERR_REFUSED,
	              "hosts that cannot reach it now could log in with a password: %s; limit these to localhost, or "
	              "give --open-accounts",
	              names.data);
	return ask_to_open(p, e);
}

int exposure_plan(struct plan *p, const char *vip, uint16_t port, struct err *e)
{
	json_auto_t *listened = resolve_listened(p->survey);
	struct opening opening = {
	        .network = !was_served(p, listened, p->address) || (vip[0] != '\0' && !was_served(p, listened, vip)),
	        .loopback = !was_served(p, listened, "127.0.0.1"),
	};

	for (size_t i = 0; i < json_array_size(listened); i++) {
		const char *address = json_string_value(json_array_get(listened, i));
		char line[INET6_ADDRSTRLEN + 8];

		snprintf(line, sizeof line, "%s %u", address, port);
		if (!resolve_is_loopback(address) && strcmp(address, p->address) != 0 && strcmp(address, vip) != 0)
			json_object_set_new(p->listen, line, json_true());
	}
	if (opening.network)
		dialog_say("  the server also answers at %s%s%s", p->address, vip[0] != '\0' ? " and " : "", vip);
	return check_logins(p, opening, e);
}
