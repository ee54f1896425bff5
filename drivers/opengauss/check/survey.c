/* A build copies all files of the data directory except postgresql.conf, so the adopted settings reach new replicas in a file
 * of their own. As `settings` of node.yaml, they would undo the DBA's later changes at every start. */
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/pgbase/check/survey_conf.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <fnmatch.h>
#include <string.h>

#define HBA_MAX (1 << 20)
#define ADOPTED "mha.adopted"
#define MARK    "# mha-dbd: this file has received the settings of " ADOPTED "\n"
#define OF_ONE_NODE                                                                                                            \
	"@(port|*_port|listen_addresses|local_bind_address|*replconninfo*|application_name|available_zone|data_directory|"     \
	"hba_file|unix_socket_directory|synchronous_standby_names)"
#define FOR_BUILDS "@(repl_auth_mode|repl_uuid)" /* a replica needs them before it gets any file */

static void carry_settings(struct survey *s, struct survey_conf *c)
{
	AUTO(buf_done) struct buf values = {}, shared = {};

	pg_conf_add_file(&values, c->staged);
	for (const char *name = NULL; (name = pg_conf_next(&values, name)) != NULL;) {
		size_t start = shared.len;

		if (fnmatch(OF_ONE_NODE, name, FNM_EXTMATCH) == 0)
			continue;
		buf_printf(&shared, "%s=", name);
		pg_add_setting(&shared, pg_conf_get(&values, name));
		if (fnmatch(FOR_BUILDS, name, FNM_EXTMATCH) == 0)
			survey_add(s, s->settings, "%s", shared.data + start);
		buf_puts(&shared, "\n");
	}
	buf_puts(&c->text, MARK);
	survey_add_file(s, "postgresql.conf", &c->text);
	survey_add_file(s, ADOPTED, &shared);
}

static int check_ident(const struct driver_ctx *ctx, const struct survey_conf *c, struct err *e)
{
	const char *path = pg_conf_get(&c->values, "ident_file");

	if (path == NULL || (survey_inside(ctx, path) != NULL && strcmp(survey_inside(ctx, path), "pg_ident.conf") == 0))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "ident_file points elsewhere: keep pg_ident.conf in data_dir, and remove the setting");
}

/* For the checks, a temporary entry of `settings` holds the new postgresql.conf. */
static int check(struct driver_ctx *ctx, struct survey *s, const struct survey_conf *c, struct err *e)
{
	AUTO(buf_done) struct buf changes = {};
	char *rest, *line;

	TRY(survey_apply(s, ctx, e));
	s->instance.settings[s->instance.settings_count++] = c->text.data;
	int rc = og_hazards_check(ctx, e);
	s->instance.settings_count--;
	TRY(rc);
	TRY(og_check_alone(ctx, e));
	TRY(og_settings_preview(ctx, &changes, e));
	for (rest = changes.data; (line = strsep(&rest, "\n")) != NULL && line[0] != '\0';)
		survey_add(s, s->differences, "%s", line);
	return ERR_OK;
}

int og_survey(struct driver_ctx *ctx, struct survey *s, struct err *e)
{
	AUTO(survey_conf_done) struct survey_conf c = {};
	AUTO(buf_done) struct buf rules = {};
	char path[DRIVER_PATH_SIZE];

	TRY(survey_conf_read(ctx, s, &c, e));
	TRY(check_ident(ctx, &c, e));
	if (survey_variable(s, "GAUSSLOG") != NULL)
		survey_require(s, survey_variable(s, "GAUSSLOG"));
	carry_settings(s, &c);
	TRY(check(ctx, s, &c, e));
	/* These rules stay in force, after those of mha-dbd. */
	TRY(file_read_tail(pg_data_path(ctx, "pg_hba.conf", path), HBA_MAX, &rules, e));
	survey_conf_add_logins(s, rules.data);
	return ERR_OK;
}

static int add_adopted(struct driver_ctx *ctx, struct og_conf *c, const void *, struct err *)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf values = {};

	if (c->text.len > 0 && strstr(c->text.data, MARK) != NULL)
		return ERR_OK;
	pg_conf_add_file(&values, pg_data_path(ctx, ADOPTED, path));
	for (const char *name = NULL; (name = pg_conf_next(&values, name)) != NULL;)
		og_conf_set_text(c, name, pg_conf_get(&values, name));
	buf_puts(&c->text, "\n" MARK);
	buf_puts(&c->changes, ADOPTED "\n");
	return ERR_OK;
}

int og_survey_inherit(struct driver_ctx *ctx, struct err *e)
{
	if (!pg_data_has(ctx, ADOPTED))
		return ERR_OK;
	return og_conf_update(ctx, add_adopted, NULL, NULL, e);
}

int og_survey_write_shared(const struct driver_ctx *ctx, const char *text, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf shared = {};

	while (*text != '\0') {
		char name[PG_CONF_NAME_SIZE] = "";
		size_t len = strcspn(text, "\n");

		pg_conf_parse(text, name, NULL);
		if (fnmatch(OF_ONE_NODE, name, FNM_EXTMATCH | FNM_CASEFOLD) != 0 && strcmp(name, "ident_file") != 0)
			buf_printf(&shared, "%.*s\n", (int)len, text);
		text += len + (text[len] == '\n');
	}
	return file_write(pg_data_path(ctx, "postgresql.conf", path), shared.data, shared.len, e);
}
