#include "drivers/common/peer_list.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"

#include <arpa/inet.h>
#include <string.h>

#define FILE_MAX (2 * sizeof(struct peer_list))
#define NAMES    "names "

static bool is_numeric(const char *address)
{
	unsigned char any[16];

	return inet_pton(AF_INET, address, any) == 1 || inet_pton(AF_INET6, address, any) == 1;
}

/* Every address becomes part of a line of a server's access rules: nothing but digits, dots and colons may get there. */
static int add(struct peer_list *l, const char *address, struct err *e)
{
	if (l->count == DBD_MAX_PEERS)
		return err_set(e, ERR_INVAL, "more than %d peers", DBD_MAX_PEERS);
	if (!is_numeric(address))
		return err_set(e, ERR_INVAL, "peer \"%.60s\" is not a numeric address", address);
	str_copy(l->address[l->count++], DBD_ADDRESS_SIZE, address);
	return ERR_OK;
}

/* The names become part of account names. */
static int add_names(struct peer_list *l, const char *names, struct err *e)
{
	char copy[sizeof l->names], *save = NULL;

	str_copy(copy, sizeof copy, names);
	for (char *name = strtok_r(copy, ",", &save); name != NULL; name = strtok_r(NULL, ",", &save)) {
		if (!str_is_name(name))
			return err_set(e, ERR_INVAL, "invalid node name \"%.60s\"", name);
		dbd_msg_add_name(l->names, sizeof l->names, name);
	}
	return ERR_OK;
}

int peer_list_take(const struct dbd_msg *m, struct peer_list *ret, struct err *e)
{
	struct peer_list l = {0};

	if (m->peer_count > DBD_MAX_PEERS)
		return err_set(e, ERR_INVAL, "%u peers; the maximum is %d", m->peer_count, DBD_MAX_PEERS);
	TRY(add_names(&l, m->sync_members, e));
	for (unsigned i = 0; i < m->peer_count; i++) {
		if (memchr(m->peers[i], '\0', sizeof m->peers[i]) == NULL)
			return err_set(e, ERR_INVAL, "the address of peer %u is not terminated", i);
		TRY(add(&l, m->peers[i], e));
	}
	*ret = l;
	return ERR_OK;
}

bool peer_list_is_same(const struct peer_list *a, const struct peer_list *b)
{
	unsigned i;

	if (a->count != b->count || strcmp(a->names, b->names) != 0)
		return false;
	for (i = 0; i < a->count; i++)
		if (strcmp(a->address[i], b->address[i]) != 0)
			return false;
	return true;
}

void peer_list_from_config(const struct config *cfg, struct peer_list *ret)
{
	unsigned i;

	memset(ret, 0, sizeof *ret);
	for (i = 0; i < cfg->nodes_count; i++)
		if (!cfg->nodes[i].is_removed && cfg->nodes[i].role != NODE_ARBITER &&
		    add(ret, cfg->nodes[i].address, NULL) == ERR_OK)
			dbd_msg_add_name(ret->names, sizeof ret->names, cfg->nodes[i].name);
}

static int read_list(const char *path, struct peer_list *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};
	struct peer_list l = {0};
	char *save = NULL;

	TRY(file_read_tail(path, FILE_MAX, &text, e));
	for (char *line = text_first_line(&text, &save); line != NULL; line = strtok_r(NULL, "\n", &save)) {
		if (strncmp(line, NAMES, strlen(NAMES)) == 0)
			TRY(add_names(&l, line + strlen(NAMES), e));
		else
			TRY(add(&l, line, e));
	}
	*ret = l;
	return ERR_OK;
}

int peer_list_load(const char *path, struct peer_list *ret, struct err *e)
{
	int rc = read_list(path, ret, e);

	if (rc == ERR_OK || rc == ERR_NOTFOUND)
		return rc;
	return err_wrap(e, "\"%s\"", path);
}

int peer_list_save(const char *path, const struct peer_list *l, struct err *e)
{
	AUTO(buf_done) struct buf text = {};
	unsigned i;

	for (i = 0; i < l->count; i++)
		buf_printf(&text, "%s\n", l->address[i]);
	if (l->names[0] != '\0')
		buf_printf(&text, NAMES "%s\n", l->names);
	return file_update(path, text.data != NULL ? text.data : "", NULL, e);
}
