#include "core/config/listen_allow.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLANKS " \t\r\n"

char *listen_allow_path(const char *vip_allow, char ret[PATH_MAX])
{
	const char *slash = strrchr(vip_allow, '/');

	snprintf(ret, PATH_MAX, "%.*s" LISTEN_ALLOW_NAME, slash != NULL ? (int)(slash + 1 - vip_allow) : 0, vip_allow);
	return ret;
}

static int add_entry(struct listen_allow *a, const char *address, const char *port, struct err *e)
{
	int family = strchr(address, ':') != NULL ? AF_INET6 : AF_INET;
	struct listen_entry *entry = &a->list[a->count];
	struct in6_addr binary;
	uint64_t number = 0;

	if (a->count == LISTEN_ALLOW_MAX)
		return err_set(e, ERR_INVAL, "more than %d addresses", LISTEN_ALLOW_MAX - 1);
	if (inet_pton(family, address, &binary) != 1)
		return err_set(e, ERR_INVAL, "\"%.60s\" is not an IPv4 or IPv6 address", address);
	if (port != NULL)
		TRY(str_to_u64(port, "the port", 1, UINT16_MAX, &number, e));
	inet_ntop(family, &binary, entry->address, sizeof entry->address);
	entry->port = (uint16_t)number;
	a->count++;
	return ERR_OK;
}

static int add_line(struct listen_allow *a, char *line, struct err *e)
{
	const char *address, *port;
	char *rest = NULL;

	line[strcspn(line, "#")] = '\0';
	address = strtok_r(line + str_bom_len(line), BLANKS, &rest);
	if (address == NULL)
		return ERR_OK;
	port = strtok_r(NULL, BLANKS, &rest);
	if (strtok_r(NULL, BLANKS, &rest) != NULL)
		return err_set(e, ERR_INVAL, "expected \"ADDRESS [PORT]\"");
	return add_entry(a, address, port, e);
}

int listen_allow_load(const struct config *c, struct listen_allow *ret, struct err *e)
{
	char path[PATH_MAX];
	AUTO(free_local) char *line = NULL;
	size_t size = 0;

	/* A directory that this user cannot enter is another installation's. */
	*ret = (struct listen_allow){.is_present = access(listen_allow_path(c->vip_allow, path), F_OK) == 0};
	if (!ret->is_present)
		return ERR_OK;
	AUTO(fclose_local) FILE *f = fopen(path, "re");

	if (f == NULL)
		return err_sys(e, errno, "could not read \"%s\"", path);
	TRY(add_entry(ret, c->address, NULL, e));
	for (unsigned number = 1; getline(&line, &size, f) >= 0; number++)
		if (add_line(ret, line, e) != ERR_OK)
			return err_wrap(e, "\"%s\" line %u", path, number);
	return ERR_OK;
}
