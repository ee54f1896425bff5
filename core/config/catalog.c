#include "core/config/catalog.h"

#include "core/base/listen.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/config_lists.h"

#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

char *catalog_path(const struct config *c, char *buf, size_t size)
{
	snprintf(buf, size, "%s/roster/catalog.json", c->state_dir);
	return buf;
}

static int check_groups(const json_t *groups, struct err *e)
{
	if (!json_is_array(groups))
		return err_set(e, ERR_INVAL, "the list of groups is missing");
	for (size_t i = 0; i < json_array_size(groups); i++) {
		const json_t *group = json_array_get(groups, i);
		const char *name = object_text(group, "name"), *engine = object_text(group, "engine_name");
		json_int_t port = object_number(group, "port");

		if (!str_is_name(name) || port < 0 || port > UINT16_MAX ||
		    (engine[0] != '\0' && (!str_is_name(engine) || port == 0)))
			return err_set(e, ERR_INVAL, "group \"%.40s\" has an invalid name, engine or port", name);
	}
	return ERR_OK;
}

int catalog_check(const json_t *catalog, struct err *e)
{
	const json_t *vips = json_object_get(catalog, "vips");
	struct sockaddr_storage at;

	if (!json_is_array(vips))
		return err_set(e, ERR_INVAL, "the list of VIPs is missing");
	for (size_t i = 0; i < json_array_size(vips); i++) {
		const char *address = object_text(json_array_get(vips, i), "address");

		if (!listen_fill(address, 0, &at))
			return err_set(e, ERR_INVAL, "VIP \"%.48s\" is not a numeric address", address);
	}
	return check_groups(json_object_get(catalog, "groups"), e);
}

const struct config_instance *catalog_source(const struct config *c, const json_t *group)
{
	const char *name = object_text(group, "name"), *engine = object_text(group, "engine_name");

	for (unsigned i = 0; i < c->listed.instances_count; i++) {
		const struct config_instance *inst = &c->listed.instances[i];

		if (strcmp(inst->group, name) == 0 && (engine[0] == '\0' || strcmp(engine, inst->engine) == 0))
			return inst;
	}
	return config_find_engine(c, engine);
}

bool catalog_is_template(const struct config *c, const struct config_instance *source)
{
	return source == config_find_engine(c, source->group);
}

uint16_t catalog_port(const struct config *c, const json_t *group)
{
	const struct config_instance *source = catalog_source(c, group);

	return catalog_is_template(c, source) ? (uint16_t)object_number(group, "port") : source->port;
}

static size_t path_length(const char *path)
{
	size_t len = strlen(path);

	while (len > 0 && path[len - 1] == '/')
		len--;
	return len;
}

char *catalog_data_dir(const struct config *c, const json_t *group)
{
	const struct config_instance *source = catalog_source(c, group);
	struct buf dir = {0};

	if (!catalog_is_template(c, source))
		return mem_strdup(source->data_dir);
	buf_printf(&dir, "%.*s/%s", (int)path_length(source->data_dir), source->data_dir, object_text(group, "name"));
	return dir.data;
}

static bool is_within(const char *path, const char *dir)
{
	size_t len = path_length(dir);

	return strncmp(path, dir, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

/* The data of a removed group that node.yaml still lists is protected too. */
static const struct config_instance *find_overlap(const struct config *c, const char *group, const char *dir)
{
	for (unsigned i = 0; i < c->instances_count + c->listed.instances_count; i++) {
		const struct config_instance *other =
		        i < c->instances_count ? &c->instances[i] : &c->listed.instances[i - c->instances_count];

		if (strcmp(other->group, group) != 0 && (is_within(dir, other->data_dir) || is_within(other->data_dir, dir)))
			return other;
	}
	return NULL;
}

static bool is_port_used(const struct config *c, unsigned port)
{
	for (const struct config_instance *i = c->instances; i < c->instances + c->instances_count; i++)
		if (port >= i->port && port < i->port + engine_of(i->engine)->port_span)
			return true;
	return port == c->ports.peer || port == c->ports.raft || port == c->ports.sql;
}

uint16_t catalog_free_port(const struct config *c, const char *engine, unsigned first)
{
	for (unsigned port = first; port < first + engine_of(engine)->port_span; port++) {
		if (port > UINT16_MAX)
			return catalog_free_port(c, engine, IPPORT_RESERVED);
		if (is_port_used(c, port))
			first = port + 1;
	}
	return (uint16_t)first;
}

int catalog_check_room(const struct config *c, const json_t *group, struct err *e)
{
	const char *name = object_text(group, "name");
	uint16_t port = catalog_port(c, group);

	if (port == c->ports.peer || port == c->ports.raft || port == c->ports.sql)
		return err_set(e, ERR_REFUSED, "port %u is used by mha4rdb itself: choose another with --port", port);
	for (unsigned i = 0; i < c->instances_count; i++)
		if (c->instances[i].port == port && strcmp(c->instances[i].group, name) != 0)
			return err_set(e, ERR_REFUSED, "port %u is used by group %s: choose another with --port", port,
			               c->instances[i].group);
	AUTO(free_local) char *dir = catalog_data_dir(c, group);
	const struct config_instance *other = find_overlap(c, name, dir);

	if (other != NULL)
		return err_set(e, ERR_REFUSED, "data directory \"%s\" overlaps that of group %s, \"%s\"", dir, other->group,
		               other->data_dir);
	return ERR_OK;
}

json_t *catalog_wanted(const struct config *c, const json_t *catalog)
{
	const json_t *groups = json_object_get(catalog, "groups");
	json_t *wanted = json_array();

	for (size_t i = 0; i < json_array_size(groups); i++) {
		json_t *group = json_array_get(groups, i);

		if (!json_is_true(json_object_get(group, "removed")) && catalog_source(c, group) != NULL)
			json_array_append(wanted, group);
	}
	for (unsigned i = 0; i < c->listed.instances_count; i++)
		if (object_find(groups, "name", c->listed.instances[i].group) == NULL)
			json_array_append_new(wanted, json_pack("{s:s}", "name", c->listed.instances[i].group));
	return wanted;
}

bool catalog_awaits_creation(const json_t *catalog, const char *group)
{
	return catalog != NULL && object_find(json_object_get(catalog, "groups"), "name", group) == NULL;
}

struct config_instance *catalog_add_instance(struct config *c, const json_t *group)
{
	AUTO(free_local) char *dir = catalog_data_dir(c, group);
	struct config_instance *inst = config_add_instance(c, catalog_source(c, group), object_text(group, "name"), dir);

	if (inst != NULL)
		inst->port = catalog_port(c, group);
	return inst;
}

void catalog_set_vips(struct config *c, const json_t *catalog)
{
	const json_t *vips = json_object_get(catalog, "vips");

	config_clear_vips(c);
	for (size_t i = 0; i < json_array_size(vips); i++)
		config_add_vip(c, object_text(json_array_get(vips, i), "address"),
		               object_text(json_array_get(vips, i), "owner"));
	for (unsigned i = 0; catalog == NULL && i < c->listed.vips_count; i++)
		config_add_vip(c, c->listed.vips[i].address, c->listed.vips[i].owner);
}

static int check_file(const json_t *file, struct err *e)
{
	TRY(catalog_check(json_object_get(file, "catalog"), e));
	return check_groups(json_object_get(file, "running"), e);
}

/* A missing file is no error, and leaves *ret unchanged. */
static int load(const struct config *c, json_t **ret, struct err *e)
{
	char path[PATH_MAX];
	json_error_t why;

	if (access(catalog_path(c, path, sizeof path), F_OK) != 0 && errno == ENOENT)
		return ERR_OK;
	json_auto_t *file = json_load_file(path, JSON_REJECT_DUPLICATES, &why);

	if (file == NULL)
		return err_set(e, ERR_INVAL, "could not read \"%s\": %s", path, why.text);
	if (check_file(file, e) != ERR_OK)
		return err_wrap(e, "\"%s\"", path);
	*ret = json_incref(file);
	return ERR_OK;
}

json_t *catalog_read_vips(const struct config *c)
{
	json_auto_t *file = NULL;

	if (load(c, &file, NULL) == ERR_OK && file != NULL)
		return json_incref(json_object_get(json_object_get(file, "catalog"), "vips"));

	json_t *vips = json_array();

	for (unsigned i = 0; i < c->vips_count; i++)
		json_array_append_new(vips, json_pack("{s:s,s:s}", "address", c->vips[i].address, "owner", c->vips[i].owner));
	return vips;
}

static void add_running(struct config *c, const json_t *groups, bool may_use_templates, json_t *running)
{
	for (size_t i = 0; i < json_array_size(groups); i++) {
		json_t *group = json_array_get(groups, i);
		const struct config_instance *source = catalog_source(c, group);

		if (source != NULL && (may_use_templates || !catalog_is_template(c, source)) &&
		    config_find_instance(c, object_text(group, "name")) == NULL && catalog_add_instance(c, group) != NULL)
			json_array_append(running, group);
	}
}

int catalog_apply(struct config *c, json_t **ret, struct err *e)
{
	json_auto_t *running = json_array();
	json_auto_t *file = NULL;
	int rc = load(c, &file, e);

	config_clear_lists(c);
	json_auto_t *wanted = catalog_wanted(c, json_object_get(file, "catalog"));

	add_running(c, json_object_get(file, "running"), true, running);
	/* mha-vipd does not start unless it may fence these ports. Those of other new instances must be claimed first. */
	add_running(c, wanted, false, running);
	catalog_set_vips(c, json_object_get(file, "catalog"));
	if (ret != NULL)
		*ret = json_pack("{s:O*,s:O}", "catalog", json_object_get(file, "catalog"), "running", running);
	return rc;
}

const struct config_vip *catalog_find_vip(const struct config_vip *list, unsigned count, const char *address)
{
	struct sockaddr_storage wanted = {0}, other = {0};

	for (unsigned i = 0; i < count && listen_fill(address, 0, &wanted); i++)
		if (listen_fill(list[i].address, 0, &other) && memcmp(&wanted, &other, sizeof other) == 0)
			return &list[i];
	return NULL;
}

bool catalog_is_served(const struct config *c, const struct config_vip *vip)
{
	const char *colon = strchr(vip->owner, ':');

	return colon != NULL ? config_find_instance(c, colon + 1) != NULL : !config_is_arbiter(c);
}
