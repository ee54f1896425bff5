#include "core/config/config_hosts.h"

#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/os/resolve.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char *saved_path(const struct config *c, char buf[PATH_MAX])
{
	snprintf(buf, PATH_MAX, "%s/hosts", c->state_dir);
	return buf;
}

static bool find_saved(const struct config *c, const char *name, char ret[INET6_ADDRSTRLEN])
{
	char path[PATH_MAX], address[INET6_ADDRSTRLEN], saved[256];
	AUTO(fclose_local) FILE *f = fopen(saved_path(c, path), "re");
	bool is_found = false;

	if (f == NULL)
		return false;
	while (!is_found && fscanf(f, "%45s %255s", address, saved) == 2)
		is_found = strcasecmp(saved, name) == 0 && str_copy(ret, INET6_ADDRSTRLEN, address);
	return is_found;
}

static int resolve(struct config *c, enum config_lookup lookup, const char *key, char **field, struct err *e)
{
	char address[INET6_ADDRSTRLEN];

	if (lookup == CONFIG_LOOKUP_NONE || !resolve_is_host_name(*field))
		return ERR_OK;
	if (lookup == CONFIG_LOOKUP_FRESH || !find_saved(c, *field, address))
		if (resolve_address(*field, address, e) != ERR_OK && !find_saved(c, *field, address))
			return err_wrap(e, "%s", key);
	buf_printf(&c->hosts, "%s %s\n", address, *field);
	free(*field);
	*field = mem_strdup(address);
	return ERR_OK;
}

/* VIPs are compared as text, and an IPv6 address has many spellings. */
static void respell_numeric(char **field)
{
	char address[INET6_ADDRSTRLEN];

	if (resolve_is_host_name(*field) || resolve_address(*field, address, NULL) != ERR_OK)
		return;
	free(*field);
	*field = mem_strdup(strncmp(address, "::ffff:", 7) == 0 && strchr(address, '.') != NULL ? address + 7 : address);
}

int config_resolve_hosts(struct config *c, enum config_lookup lookup, int *ret_item, struct err *e)
{
	TRY(resolve(c, lookup, "address", &c->address, e));
	TRY(resolve(c, lookup, "sql: listen", &c->sql.listen, e));
	if (c->api.listen != NULL)
		respell_numeric(&c->api.listen);
	for (unsigned i = 0; i < c->nodes_count; i++) {
		*ret_item = (int)i;
		TRY(resolve(c, lookup, "nodes: address", &c->nodes[i].address, e));
	}
	for (unsigned i = 0; i < c->vips_count; i++) {
		*ret_item = (int)i;
		TRY(resolve(c, lookup, "vips: address", &c->vips[i].address, e));
		respell_numeric(&c->vips[i].address);
	}
	return ERR_OK;
}

int config_save_hosts(const struct config *c, struct err *e)
{
	char path[PATH_MAX];

	return c->hosts.len == 0 ? ERR_OK : save_file(saved_path(c, path), c->hosts.data, c->hosts.len, 0644, e);
}
