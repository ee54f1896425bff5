#include "core/base/tool.h"

#include "core/base/log.h"
#include "core/base/random.h"
#include "core/base/try.h"
#include "core/config/compatibility.h"
#include "drivers/host/file.h"
#include "drivers/host/flush.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/hba.h"
#include "drivers/opengauss/server/layout.h"
#include "drivers/opengauss/server/scratch.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define INITDB_MS 600000
#define SECRET_BYTES 16
#define CONF_MAX_BYTES (1 << 20)

DEFINE_RELEASE(const char *, unlink)

/* Without an encoding the database would be SQL_ASCII. C is the only locale that every host has. The default rules
 * would trust every user of this host on loopback. */
static int run_initdb(struct driver_ctx *ctx, const char *program, const char *dir, const char *wal, const char *mode,
                      struct err *e)
{
	char path[DRIVER_PATH_SIZE], option[DRIVER_PATH_SIZE + 16], mode_option[64], password[40];
	const char *argv[12] = {program, "-D", dir, "--nodename=mha", "--encoding=UTF8", "--locale=C", "--auth-host=sha256", option};
	const char **more = argv + 8;
	struct tool t = {.argv = argv, .limit_ms = INITDB_MS};

	if (mode != NULL) {
		snprintf(mode_option, sizeof mode_option, "--dbcompatibility=%s", mode);
		*more++ = mode_option;
	}
	if (wal[0] != '\0') {
		*more++ = "-X";
		*more = wal;
	}
	/* The initial user logs in by its uid over the unix socket, never by this password: nobody has to know it. The product
	 * wants capitals, digits and a sign in it. */
	random_hex(12, stpcpy(password, "Mha@1"));
	snprintf(option, sizeof option, "--pwfile=%s", driver_path(ctx, "initial-password", path));
	AUTO(unlink_local) const char *password_file = path;
	TRY(file_write(password_file, password, strlen(password), e));
	return tool_run(&t, NULL, e);
}

/* With the server's default for passwords, no client of PostgreSQL can log in. Replicas get the secret before their build. */
static int set_logins(struct driver_ctx *ctx, struct og_conf *c, const void *arg, struct err *e)
{
	char secret[2 * SECRET_BYTES + 1];

	(void)arg;
	(void)e;
	og_conf_set(c, "password_encryption_type", "1");
	/* Not every Vastbase has these settings. The default file lists those that a server has. */
	if (pg_auth(ctx) != AUTH_REQUIRED ||
	    (strcmp(ctx->inst->engine, "opengauss") != 0 && strstr(c->text.data, "repl_uuid") == NULL))
		return ERR_OK;
	random_hex(SECRET_BYTES, secret);
	og_conf_set_text(c, "repl_auth_mode", "uuid");
	og_conf_set_text(c, "repl_uuid", secret);
	return ERR_OK;
}

/* In mode B, openGauss creates the extension dolphin during the first login to a database, and fails if it cannot write. Our
 * servers start read-only and are promoted through a session, so that login must come first. */
static int create_dolphin(struct driver_ctx *ctx, struct err *e)
{
	struct backup_recovery r = {.name = "create", .work_dir = ctx->state_dir};
	AUTO(buf_done) struct buf conf = {}, settings = {};
	char path[DRIVER_PATH_SIZE];

	STR_COPY(r.data_dir, ctx->inst->data_dir);
	TRY(file_read_tail(pg_data_path(ctx, "postgresql.conf", path), CONF_MAX_BYTES, &conf, e));
	og_scratch_settings(ctx, ctx->inst->data_dir, &settings);
	TRY(og_scratch_run(ctx, &settings, &r, e));
	return file_write(path, conf.data, conf.len, e);
}

int og_initdb(struct driver_ctx *ctx, const char *mode, struct err *e)
{
	bool needs_dolphin = mode != NULL && strcmp(mode, "B") == 0 && strcmp(ctx->inst->engine, "opengauss") == 0;
	char program[DRIVER_PATH_SIZE], marker[DRIVER_PATH_SIZE], dir[DRIVER_PATH_SIZE], wal[DRIVER_PATH_SIZE];

	driver_path(ctx, PG_CREATING, marker);
	TRY(pg_find_program(ctx, og_flavour(ctx)->initdb, program, e));
	TRY(og_layout_claim(ctx, marker, dir, wal, e));
	TRY(run_initdb(ctx, program, dir, wal, mode, e));
	TRY(og_layout_unstage(ctx, e));
	if (needs_dolphin && create_dolphin(ctx, e) != ERR_OK)
		return err_wrap(e, "first start in compatibility mode B");
	TRY(og_conf_update(ctx, set_logins, NULL, NULL, e));
	TRY(og_layout_sync(ctx, e));
	return file_remove(marker, e);
}

/* The directory may have just been copied here. */
static int adopt(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf changes = {};

	TRY(flush_disks(ctx->inst->data_dir, NULL, e));
	if (pg_data_has(ctx, OG_FENCED))
		return ERR_OK;
	TRY(og_settings_preview(ctx, &changes, e));
	log_info(ctx->obj, "adopting the existing database -> changing in postgresql.conf: %s", changes.data);
	str_copy(ctx->note, sizeof ctx->note, "adopted the existing database; the log of mha-dbd lists the changed settings");
	return ERR_OK;
}

int og_check_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	TRY(og_check_alone(ctx, e));
	TRY(og_hazards_check(ctx, e));
	return og_hba_check(ctx, e);
}

int og_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_role role;

	if (ctx->inst->bootstrap.command != NULL)
		return err_set(e, ERR_REFUSED,
		               "instances: bootstrap is not supported for %s: put the database in data_dir to have it adopted",
		               og_flavour(ctx)->title);
	/* The checks come first, so that nobody stops a server for an adoption that cannot work. */
	TRY(og_check_create(ctx, order, e));
	TRY(og_layout_remove_lost_found(ctx, e));
	TRY(driver_require_stopped(ctx, e));
	if (pg_has_cluster(ctx) && !file_exists(driver_path(ctx, PG_CREATING, path))) {
		TRY(adopt(ctx, e));
	} else {
		TRY(pg_set_aside_unfinished(ctx, order, e));
		TRY(og_initdb(ctx, compatibility_of(ctx->inst), e));
	}
	TRY(pg_check_whole(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(og_settings_write(ctx, &role, false, e));
	return file_write(pg_data_path(ctx, OG_FENCED, path), "", 0, e);
}
