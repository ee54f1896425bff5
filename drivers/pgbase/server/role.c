/* The upstream and the synchronous replicas of a server, as role.conf has them. */
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROLE_FILE_MAX 8192

static void take_value(const char *text, const char *key, char *ret, size_t cap)
{
	const char *at = strstr(text, key);
	size_t len;

	if (at == NULL || (at = strchr(at, '\'')) == NULL)
		return;
	len = strcspn(++at, "'\n");
	if (len < cap) {
		memcpy(ret, at, len);
		ret[len] = '\0';
	}
}

int pg_role_read(const struct driver_ctx *ctx, struct pg_role *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE], number[16] = "";
	struct pg_role role = {0};
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(driver_path(ctx, PG_ROLE_CONF, path), ROLE_FILE_MAX, &text, e);

	if (rc != ERR_NOTFOUND)
		TRY(rc);
	if (text.data != NULL) {
		take_value(text.data, "mha.upstream ", role.upstream, sizeof role.upstream);
		take_value(text.data, "mha.host ", role.host, sizeof role.host);
		take_value(text.data, "primary_slot_name ", role.slot, sizeof role.slot);
		take_value(text.data, "mha.port ", number, sizeof number);
		role.port = (uint16_t)strtoul(number, NULL, 10);
		take_value(text.data, "mha.sync_members ", role.sync_members, sizeof role.sync_members);
		take_value(text.data, "mha.sync_count ", number, sizeof number);
		role.sync_count = (uint16_t)strtoul(number, NULL, 10);
		number[0] = '\0';
		take_value(text.data, "mha.timeline ", number, sizeof number);
		role.timeline = (uint32_t)strtoul(number, NULL, 10);
	}
	*ret = role;
	return ERR_OK;
}

int pg_role_set_upstream(struct pg_role *role, const struct dbd_msg *order, struct err *e)
{
	if (!str_is_name(order->peer_node) || order->peer_port == 0)
		return err_set(e, ERR_INVAL, "the command does not name an upstream node");
	if (order->peer_host[0] == '\0' ||
	    order->peer_host[strspn(order->peer_host, "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.:-_%")] !=
	            '\0')
		return err_set(e, ERR_INVAL, "invalid peer address \"%s\"", order->peer_host);
	STR_COPY(role->upstream, order->peer_node);
	STR_COPY(role->host, order->peer_host);
	role->port = order->peer_port;
	role->timeline = 0;
	return ERR_OK;
}

void pg_role_get_upstream(const struct pg_role *role, struct dbd_msg *order)
{
	STR_COPY(order->peer_node, role->upstream);
	STR_COPY(order->peer_host, role->host);
	order->peer_port = role->port;
}

int pg_role_set_sync(struct pg_role *role, const struct dbd_msg *order, struct err *e)
{
	const char *at = order->sync_members;
	unsigned count = 0;
	size_t len;

	for (; *at != '\0'; at += len + (at[len] == ',')) {
		char name[DBD_NAME_SIZE];

		len = strcspn(at, ",");
		snprintf(name, sizeof name, "%.*s", (int)len, at);
		if (len >= sizeof name || !str_is_name(name))
			return err_set(e, ERR_INVAL, "synchronous replicas \"%s\" must be a comma-separated list of node names",
			               order->sync_members);
		count++;
	}
	if (at != order->sync_members && at[-1] == ',')
		return err_set(e, ERR_INVAL, "the list of synchronous replicas \"%s\" ends with a comma", order->sync_members);
	if (order->sync_count > count)
		return err_set(e, ERR_INVAL, "commits cannot wait for %u of %u replicas", order->sync_count, count);
	STR_COPY(role->sync_members, order->sync_members);
	role->sync_count = count > 0 && order->sync_count == 0 ? 1 : order->sync_count;
	return ERR_OK;
}

void pg_role_sync_names(const struct pg_role *role, struct buf *out)
{
	const char *at = role->sync_members;
	size_t len;

	if (*at == '\0')
		return;
	buf_printf(out, "ANY %u (", role->sync_count > 0 ? role->sync_count : 1U);
	for (; *at != '\0'; at += len + (at[len] == ',')) {
		len = strcspn(at, ",");
		buf_printf(out, "%s\"%.*s\"", at == role->sync_members ? "" : ",", (int)len, at);
	}
	buf_puts(out, ")");
}

/* The names between double quotes, with commas between them. */
void pg_parse_sync_names(const char *text, struct dbd_report *ret)
{
	size_t len = 0, cap = sizeof ret->sync_members;

	ret->sync_members[0] = '\0';
	if (sscanf(text, "ANY %hu (", &ret->sync_count) != 1)
		ret->sync_count = 0;
	while ((text = strchr(text, '"')) != NULL && len + DBD_NAME_SIZE < cap) {
		int n = (int)strcspn(++text, "\"");

		len += (size_t)snprintf(ret->sync_members + len, cap - len, "%s%.*s", len > 0 ? "," : "",
		                        n < DBD_NAME_SIZE ? n : 0, text);
		text += n + (text[n] == '"');
	}
}
