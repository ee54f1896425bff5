#include "drivers/pgbase/check/files.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/check/inspect.h"
#include "drivers/common/document.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LIBDIR           "$libdir"
#define DOCUMENT_WAIT_MS 5000

/* Every installation has PL/pgSQL. False if its layout is none of the usual ones. */
static bool find_library_dir(const struct driver_ctx *ctx, unsigned major, char ret[PATH_MAX])
{
	AUTO(globfree) glob_t found = {};

	snprintf(ret, PATH_MAX, "%s/../{lib,lib64}/{,postgresql/,pgsql/}plpgsql.so", pg_bin_dir(ctx, major));
	if (glob(ret, GLOB_BRACE, NULL, &found) != 0)
		return false;
	str_copy(ret, PATH_MAX, dirname(found.gl_pathv[0]));
	return true;
}

/* path may begin with $libdir, and may lack the suffix. */
static bool is_installed(const struct driver_ctx *ctx, const char *library_dir, const char *path)
{
	bool is_below = strncmp(path, LIBDIR, strlen(LIBDIR)) == 0;
	AUTO(buf_done) struct buf full = {};

	buf_printf(&full, "%s%s", is_below ? library_dir : "", is_below ? path + strlen(LIBDIR) : path);
	if (!inspect_is_missing(ctx, full.data))
		return true;
	buf_puts(&full, ".so");
	return !inspect_is_missing(ctx, full.data);
}

/* As the server searches: a bare name along the path, and then any name as it is. */
static bool can_load(const struct driver_ctx *ctx, const char *library_dir, const char *search_path, const char *name)
{
	char path[PATH_MAX];

	for (const char *at = search_path; strchr(name, '/') == NULL && *at != '\0'; at += strspn(at, ":")) {
		int len = (int)strcspn(at, ":");

		snprintf(path, sizeof path, "%.*s/%s", len, at, name);
		if (is_installed(ctx, library_dir, path))
			return true;
		at += len;
	}
	return is_installed(ctx, library_dir, name);
}

/* The next name of a list with commas, without its quotes and blanks; NULL at the end. */
static char *next_name(char **rest)
{
	char *name = strsep(rest, ",");
	size_t len;

	if (name == NULL)
		return NULL;
	name += strspn(name, " \t\"");
	for (len = strlen(name); len > 0 && strchr(" \t\"", name[len - 1]) != NULL;)
		name[--len] = '\0';
	return name;
}

static int check_list(const struct driver_ctx *ctx, const struct buf *conf, unsigned major, const char *setting, struct err *e)
{
	const char *value = pg_conf_get(conf, setting), *search_path = pg_conf_get(conf, "dynamic_library_path");
	char library_dir[PATH_MAX], list[PATH_MAX], *rest = list;
	bool has_dir;

	if (value == NULL || value[0] == '\0' || !STR_COPY(list, value))
		return ERR_OK;
	has_dir = find_library_dir(ctx, major, library_dir);
	if (strcmp(setting, "local_preload_libraries") == 0)
		search_path = LIBDIR "/plugins";
	for (const char *name; (name = next_name(&rest)) != NULL;)
		if ((name[0] == '/' || (has_dir && name[0] != '\0')) &&
		    !can_load(ctx, library_dir, search_path != NULL ? search_path : LIBDIR, name))
			return err_set(e, ERR_REFUSED, "%s names the library \"%s\", which is not installed", setting, name);
	return ERR_OK;
}

static void add_document(struct buf *conf, const struct driver_ctx *ctx)
{
	AUTO(buf_done) struct buf text = {}, lines = {}, value = {};
	char name[PG_CONF_NAME_SIZE], scope[DOCUMENT_SCOPE_SIZE];

	snprintf(scope, sizeof scope, "node:%s", ctx->cfg->node);
	if (document_read(ctx, "current", &text, NULL) == ERR_OK) {
		document_pick(text.data, "all", "set", &lines);
		document_pick(text.data, "primary", "set", &lines);
		document_pick(text.data, scope, "set", &lines);
	}
	for (size_t at = 0; at < lines.len; at += strcspn(lines.data + at, "\n") + 1) {
		buf_clear(&value);
		pg_conf_parse(lines.data + at, name, &value);
		if (name[0] != '\0')
			pg_conf_add(conf, name, value.len > 0 ? value.data : "");
	}
}

/* conf: the settings of postgresql.conf, to which the others are added. */
static int check(const struct driver_ctx *ctx, struct buf *conf, unsigned major, bool has_data, struct err *e)
{
	static const char *const lists[] = {"shared_preload_libraries", "session_preload_libraries", "local_preload_libraries",
	                                    "archive_library"};

	pg_conf_add_node(conf, ctx);
	add_document(conf, ctx);
	pg_conf_add_auto(conf, ctx);
	TRY(pg_certificate_check_start(ctx, conf, has_data, e));
	for (size_t i = 0; i < countof(lists); i++)
		TRY(check_list(ctx, conf, major, lists[i], e));
	return ERR_OK;
}

int pg_files_check(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {};

	TRY(pg_certificate_check(ctx, e));
	pg_conf_add_file(&conf, pg_data_path(ctx, "postgresql.conf", path));
	return check(ctx, &conf, bin_dir_data_major(ctx->inst->data_dir), true, e);
}

/* The replication role can read only the files of the data directory. What precedes an include may be overridden there. */
static void add_peer_file(struct buf *conf, PGconn *peer, const char *file)
{
	char sql[128], name[PG_CONF_NAME_SIZE];
	AUTO(buf_done) struct buf text = {}, value = {};
	AUTO(PQfreemem_local) unsigned char *bytes = nullptr;
	AUTO(PQclear_local) PGresult *r = nullptr;
	size_t len;

	snprintf(sql, sizeof sql, "SELECT pg_read_binary_file('%s', 0, 1048576, true)", file);
	if (pg_run(peer, sql, INSPECT_LIMIT_MS, &r, NULL) == ERR_OK && PQntuples(r) == 1)
		bytes = PQunescapeBytea((const unsigned char *)PQgetvalue(r, 0, 0), &len);
	if (bytes != NULL)
		buf_add(&text, (const char *)bytes, len);
	buf_puts(&text, "\n");
	for (size_t at = 0; at < text.len; at += strcspn(text.data + at, "\n") + 1) {
		buf_clear(&value);
		pg_conf_parse(text.data + at, name, &value);
		if (strncmp(name, "include", strlen("include")) == 0)
			buf_clear(conf);
		else if (name[0] != '\0')
			pg_conf_add(conf, name, value.len > 0 ? value.data : "");
	}
}

static bool has_document(const struct driver_ctx *ctx)
{
	AUTO(buf_done) struct buf text = {};

	return document_read(ctx, "current", &text, NULL) == ERR_OK && document_version(text.data) != 0;
}

/* The group's configuration reaches a new node a moment after its first order. */
static void await_document(const struct driver_ctx *ctx, PGconn *peer)
{
	int64_t end_ms = clock_now_ms() + DOCUMENT_WAIT_MS;
	AUTO(PQclear_local) PGresult *r = nullptr;
	bool is_expected = pg_run(peer, "SELECT current_setting('mha.config', true)", INSPECT_LIMIT_MS, &r, NULL) == ERR_OK &&
	                   strtoull(PQgetvalue(r, 0, 0), NULL, 10) != 0;

	while (is_expected && !has_document(ctx) && clock_now_ms() < end_ms)
		usleep(50000);
}

int pg_files_check_before_copy(const struct driver_ctx *ctx, PGconn *peer, struct err *e)
{
	AUTO(buf_done) struct buf copied = {}, conf = {};

	if (peer != NULL) {
		await_document(ctx, peer);
		add_peer_file(&copied, peer, "postgresql.conf");
		add_peer_file(&copied, peer, "postgresql.auto.conf");
	}
	/* If those do not turn TLS on or off, its files are optional (certificate.c). */
	for (const char *name = NULL; (name = pg_conf_next(&copied, name)) != NULL;)
		if (strncmp(name, "ssl_", strlen("ssl_")) != 0 || pg_conf_get(&copied, "ssl") != NULL)
			pg_conf_add(&conf, name, pg_conf_get(&copied, name));
	return check(ctx, &conf, (unsigned)PQserverVersion(peer) / 10000, false, e);
}
