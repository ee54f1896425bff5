#include "drivers/common/persisted.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define OWN_FILE "persisted.own"

struct state {
	json_t *local;   /* the entries of the server's file */
	json_t *base;    /* PERSISTED_BASE: the "group", "node" and document "version" that wrote it, and "entries" */
	json_t *entries; /* borrowed from base */
	int lock;        /* -1: not held */
};

static char *data_path(const struct driver_ctx *ctx, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s", ctx->inst->data_dir, name);
	return path;
}

static int write_json(const char *path, const json_t *value, struct err *e)
{
	AUTO(free_local) char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS);

	return file_update(path, text, nullptr, e);
}

static void state_done(struct state *s)
{
	json_decref(s->local);
	json_decref(s->base);
	if (s->lock >= 0)
		close(s->lock);
}

#define STATE(name) AUTO(state_done) struct state name = {.lock = -1}

/* The leader's task runs beside the worker that applies the document. */
static int state_lock(const struct driver_ctx *ctx, struct state *s, struct err *e)
{
	s->lock = open(ctx->state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (s->lock < 0 || flock(s->lock, LOCK_EX) != 0)
		return err_sys(e, errno, "could not lock \"%s\"", ctx->state_dir);
	return ERR_OK;
}

/* Without a base, every entry is a change, so none is removed before the leader has seen it. */
static bool state_read(const struct driver_ctx *ctx, struct state *s)
{
	char path[PATH_MAX];

	s->local = json_object();
	s->base = json_load_file(data_path(ctx, PERSISTED_BASE, path), 0, nullptr);
	if (!json_is_object(json_object_get(s->base, "entries"))) {
		json_decref(s->base);
		s->base = json_pack("{s:{}}", "entries");
	}
	s->entries = json_object_get(s->base, "entries");
	return ctx->driver->persisted != nullptr && ctx->driver->persisted->read(ctx, s->local);
}

static int state_write(const struct driver_ctx *ctx, const struct state *s, struct err *e)
{
	char path[PATH_MAX];

	return write_json(data_path(ctx, PERSISTED_BASE, path), s->base, e);
}

/* The changes that turn `from` into `to`. Returned: json_decref. */
static json_t *diff(json_t *from, json_t *to)
{
	json_t *changes = json_object(), *value;
	const char *name;

	json_object_foreach(to, name, value) {
		if (!json_equal(value, json_object_get(from, name)))
			json_object_set(changes, name, value);
	}
	json_object_foreach(from, name, value) {
		if (json_object_get(to, name) == nullptr)
			json_object_set_new(changes, name, json_null());
	}
	return changes;
}

/* The file's entry is no longer a change. */
static void settle(struct state *s, const char *name)
{
	json_t *value = json_object_get(s->local, name);

	if (value != nullptr)
		json_object_set(s->entries, name, value);
	else
		json_object_del(s->entries, name);
}

uint32_t persisted_id(const struct driver_ctx *ctx)
{
	static uint64_t file_seen, base_seen;
	static uint32_t id;
	json_auto_t *changes = nullptr;
	char path[PATH_MAX];
	STATE(s);

	if (ctx->driver->persisted == nullptr)
		return 0;
	uint64_t file = file_stamp(data_path(ctx, ctx->driver->persisted->file, path));
	uint64_t base = file_stamp(data_path(ctx, PERSISTED_BASE, path));

	if (id != 0 && file == file_seen && base == base_seen)
		return id;
	file_seen = file;
	base_seen = base;
	id = 0;
	if (!state_read(ctx, &s))
		return id;
	changes = diff(s.entries, s.local);
	id = PERSISTED_SETTLED;
	if (json_object_size(changes) > 0) {
		AUTO(free_local) char *text = json_dumps(changes, JSON_SORT_KEYS);

		id = str_hash(text, strlen(text)) | 2;
	}
	return id;
}

int persisted_remember(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	STATE(s);

	if (ctx->driver->persisted == nullptr || file_exists(driver_path(ctx, OWN_FILE, path)))
		return ERR_OK;
	if (!state_read(ctx, &s) || json_object_get(s.base, "node") != nullptr)
		json_object_clear(s.local);
	return write_json(path, s.local, e);
}

/* Returned: json_decref. */
static json_t *read_own(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	json_t *own = json_load_file(driver_path(ctx, OWN_FILE, path), 0, nullptr);

	return own != nullptr ? own : json_object();
}

/* Those of the changes whose names the node has had for itself. Returned: json_decref. */
static json_t *pick_own(const struct driver_ctx *ctx, json_t *changes)
{
	json_auto_t *own = read_own(ctx);
	json_t *picked = json_object(), *value;
	const char *name;

	json_object_foreach(changes, name, value) {
		if (json_is_string(value) && json_object_get(own, name) != nullptr)
			json_object_set(picked, name, value);
	}
	return picked;
}

static int write_file(struct driver_ctx *ctx, struct state *s, json_t *changes, struct err *e)
{
	if (json_object_size(changes) == 0)
		return ERR_OK;
	TRY(ctx->driver->persisted->write(ctx, changes, e));
	json_object_clear(s->local);
	if (!ctx->driver->persisted->read(ctx, s->local))
		return err_set(e, ERR_IO, "could not read %s", ctx->driver->persisted->file);
	return ERR_OK;
}

/* The file has come from another node or from a backup. */
static int restore_own(struct driver_ctx *ctx, struct state *s, struct err *e)
{
	json_auto_t *wanted = json_copy(s->local), *missing = nullptr;

	json_object_update_new(wanted, read_own(ctx));
	missing = diff(s->local, wanted);
	return write_file(ctx, s, missing, e);
}

/* The file overrides everything, so it leaves out what the entries of this role and node override. Returned: json_decref. */
static json_t *wanted_entries(const struct driver_ctx *ctx, const char *document, bool is_primary)
{
	json_auto_t *overrides = json_object();
	json_t *wanted = json_object(), *value;
	char scope[DOCUMENT_SCOPE_SIZE];
	const char *name;

	snprintf(scope, sizeof scope, "node:%s", ctx->cfg->node);
	document_add_settings(document, DOCUMENT_PERSISTED, wanted);
	document_add_settings(document, is_primary ? "primary" : "replica", overrides);
	document_add_settings(document, scope, overrides);
	json_object_foreach(overrides, name, value) {
		json_object_del(wanted, name);
	}
	return wanted;
}

/* The file is written before the base. After a crash between the two, it has changes that the document has too. */
static int mirror(struct driver_ctx *ctx, struct state *s, json_t *wanted, struct err *e)
{
	json_auto_t *changes = diff(s->entries, s->local), *missing = diff(s->local, wanted);
	const char *name;
	json_t *value;

	json_object_foreach(changes, name, value) {
		if (json_object_del(missing, name) != 0) /* the document has this change */
			settle(s, name);
	}
	TRY(write_file(ctx, s, missing, e));
	json_object_foreach(missing, name, value) {
		settle(s, name);
	}
	return ERR_OK;
}

static uint64_t read_wanted(const struct driver_ctx *ctx, bool is_primary, json_t **ret)
{
	AUTO(buf_done) struct buf document = {};

	*ret = nullptr;
	if (document_read(ctx, "current", &document, nullptr) != ERR_OK)
		return 0;
	*ret = wanted_entries(ctx, document.data, is_primary);
	return document_version(document.data);
}

static int write_own(const struct driver_ctx *ctx, const struct state *s, struct err *e)
{
	json_auto_t *changes = diff(s->entries, s->local), *own = pick_own(ctx, changes);
	char path[DRIVER_PATH_SIZE];

	return write_json(driver_path(ctx, OWN_FILE, path), own, e);
}

int persisted_sync(struct driver_ctx *ctx, bool is_primary, struct err *e)
{
	json_auto_t *wanted = nullptr;
	uint64_t version = read_wanted(ctx, is_primary, &wanted);
	STATE(s);

	TRY(state_lock(ctx, &s, e));
	TRY(persisted_remember(ctx, e));
	if (!state_read(ctx, &s))
		return ERR_OK;
	if (wanted == nullptr || (version == 0 && object_number(s.base, "version") != 0))
		return ERR_OK; /* a new node has not received the document yet */

	if (strcmp(object_text(s.base, "node"), ctx->cfg->node) != 0)
		TRY(restore_own(ctx, &s, e));
	TRY(mirror(ctx, &s, wanted, e));
	json_object_update_new(s.base, json_pack("{s:s,s:s,s:I}", "group", ctx->inst->group, "node", ctx->cfg->node, "version",
	                                         (json_int_t)version));
	TRY(state_write(ctx, &s, e));
	return write_own(ctx, &s, e);
}

/* An entry that has changed again since the leader read it stays a change. */
static int settle_listed(const struct driver_ctx *ctx, struct state *s, json_t *settled, struct err *e)
{
	json_auto_t *changes = diff(s->entries, s->local);
	const char *name;
	json_t *value;

	if (json_object_size(settled) == 0)
		return ERR_OK;
	json_object_foreach(settled, name, value) {
		if (json_equal(value, json_object_get(changes, name)))
			settle(s, name);
	}
	return state_write(ctx, s, e);
}

json_t *persisted_serve(const struct driver_ctx *ctx, const json_t *request)
{
	STATE(s);

	if (state_lock(ctx, &s, nullptr) != ERR_OK || !state_read(ctx, &s))
		return json_pack("{s:b}", "done", true);
	if (settle_listed(ctx, &s, json_object_get(request, "settled"), nullptr) != ERR_OK)
		return json_pack("{s:b}", "done", true);

	json_auto_t *changes = diff(s.entries, s.local);
	return json_pack("{s:b,s:O,s:o}", "done", true, "changes", changes, "own", pick_own(ctx, changes));
}

/* A rebuilt cluster has the store's last backup, which may be older than the database's. */
int persisted_rebase(const struct driver_ctx *copy, bool is_copy, bool is_foreign, struct err *e)
{
	json_auto_t *wanted = nullptr;
	uint64_t version = read_wanted(copy, true, &wanted);
	STATE(s);

	if (!state_read(copy, &s))
		return ERR_OK;
	bool has_base = json_object_get(s.base, "node") != nullptr;
	bool is_newer = strcmp(object_text(s.base, "group"), copy->inst->group) == 0 &&
	                (uint64_t)object_number(s.base, "version") > version;
	bool is_unknown = !has_base || is_newer || (is_foreign && json_object_size(wanted) == 0);

	json_object_clear(s.entries);
	if (!is_copy || !is_unknown)
		json_object_update(s.entries, s.local);
	json_object_update_new(s.base, json_pack("{s:s,s:i}", "node", "", "version", 0));
	return state_write(copy, &s, e);
}

int persisted_adopt(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[PATH_MAX];

	if (order->type != DBD_CREATE) /* a restore prepares its copy with the same verb */
		return ERR_OK;
	return file_remove(data_path(ctx, PERSISTED_BASE, path), e);
}

int persisted_mark_changed(const struct driver_ctx *ctx, const char *name, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	STATE(s);

	TRY(persisted_remember(ctx, e));
	if (!state_read(ctx, &s) || json_object_get(s.local, name) == nullptr)
		return ERR_OK;
	json_auto_t *own = read_own(ctx);

	json_object_set(own, name, json_object_get(s.local, name));
	json_object_del(s.entries, name);
	TRY(write_json(driver_path(ctx, OWN_FILE, path), own, e));
	return state_write(ctx, &s, e);
}
