#include "core/setup/server.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/engine.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"

#include <pwd.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

bool server_has_database(const char *engine, const char *dir)
{
	const char *marker = engine_of(engine)->marker;
	char path[PATH_MAX];

	if (marker == NULL)
		return false;
	snprintf(path, sizeof path, "%s/%s", dir, marker);
	return access(path, F_OK) == 0;
}

/* --- programs --- */

static int check_programs(const struct engine *engine, const char *bin_dir, const char *data_dir, struct err *e)
{
	AUTO(free_local) char *name = mem_strdup(engine->name);
	AUTO(free_local) char *programs = mem_strdup(bin_dir);
	AUTO(free_local) char *data = mem_strdup(data_dir != NULL ? data_dir : "/nonexistent");
	const struct config_instance inst = {.engine = name, .bin_dir = programs, .data_dir = data};
	char path[PATH_MAX];

	TRY(bin_dir_check(&inst, e));
	if (engine->copy_program != NULL &&
	    (!bin_dir_find_program(&inst, engine->copy_program, path) || HOST_RUN(NULL, "socat", "-V") != ERR_OK))
		return err_set(e, ERR_REFUSED, "%s", engine->copy_advice);
	return ERR_OK;
}

/* Keeps the installations that fit the existing data and the major version, unless that is 0. */
static int find_major(const struct engine *engine, const char *data_dir, unsigned major, char ret[PATH_MAX], struct err *e)
{
	AUTO(buf_done) struct buf all = {};
	AUTO(buf_done) struct buf list = {};
	unsigned count = 0;

	bin_dir_list(&all);
	for (char *rest = all.data, *dir; (dir = strsep(&rest, "\n")) != NULL && dir[0] != '\0';) {
		if ((major != 0 && bin_dir_major(dir) != major) || check_programs(engine, dir, data_dir, e) != ERR_OK)
			continue;
		buf_printf(&list, "%s%s", count++ > 0 ? ", " : "", dir);
		str_copy(ret, PATH_MAX, dir);
	}
	if (count == 1)
		return ERR_OK;
	if (count > 1)
		return err_set(e, ERR_INVAL, "several %s servers are installed (%.300s): choose one with --bin-dir",
		               engine->title, list.data);
	if (major != 0)
		return err_set(e, ERR_NOTFOUND,
		               "the cluster runs %s %u, which was not found here: install it, or give --bin-dir", engine->title,
		               major);
	if (all.len == 0)
		return err_set(e, ERR_NOTFOUND, "no %s server was found: install one, or give its directory with --bin-dir",
		               engine->title);
	return ERR_NOTFOUND; /* e names the version that the data needs */
}

static int find_programs(const struct engine *engine, const char *data_dir, const char *model_dir, char ret[PATH_MAX],
                         struct err *e)
{
	const char *home = getenv("GAUSSHOME");

	str_copy(ret, PATH_MAX, model_dir);
	if (model_dir[0] == '/' && check_programs(engine, ret, data_dir, NULL) == ERR_OK)
		return ERR_OK;
	if (engine->has_majors)
		return find_major(engine, data_dir, model_dir[0] == '/' ? bin_dir_major(model_dir) : 0, ret, e);
	snprintf(ret, PATH_MAX, "%s/bin", home != NULL ? home : "");
	if (home != NULL && check_programs(engine, ret, data_dir, NULL) == ERR_OK)
		return ERR_OK;
	str_copy(ret, PATH_MAX, engine->usual_bin_dir);
	int rc = check_programs(engine, ret, data_dir, e);

	if (rc != ERR_NOTFOUND)
		return rc;
	return err_set(e, ERR_NOTFOUND, "no %s server was found in %s: install one, or give its directory with --bin-dir",
	               engine->name, engine->usual_bin_dir);
}

static int take_bin_dir(const struct engine *engine, const char *dir, const char *data_dir, char ret[PATH_MAX], struct err *e)
{
	str_copy(ret, PATH_MAX, dir);
	if (dir[0] != '/')
		return err_set(e, ERR_INVAL, "--bin-dir: \"%s\" is not an absolute path", dir);
	if (check_programs(engine, dir, data_dir, e) == ERR_OK)
		return ERR_OK;
	e->code = ERR_INVAL;
	return err_wrap(e, "--bin-dir");
}

static int choose_programs(const struct setup_options *o, const struct engine *engine, const char *model_dir,
                           char ret[PATH_MAX], struct err *e)
{
	char text[DIALOG_ANSWER_BYTES];
	int rc = o->bin_dir != NULL ? take_bin_dir(engine, o->bin_dir, o->data_dir, ret, e)
	                            : find_programs(engine, o->data_dir, model_dir, ret, e);

	while (rc == ERR_INVAL && o->bin_dir == NULL && dialog_ask(e, "directory of the server's programs", text))
		rc = take_bin_dir(engine, text, o->data_dir, ret, e);
	return rc;
}

/* --- the engine --- */

static int take_engine(const char *text, const char **ret, struct err *e)
{
	AUTO(buf_done) struct buf names = {};

	*ret = engine_spell(text);
	if (*ret != NULL || strcasecmp(text, "none") == 0)
		return ERR_OK;
	engine_list(&names);
	return err_set(e, ERR_INVAL, "--engine: \"%.40s\" is not one of %s, none", text, names.data);
}

int server_choose_engine(const struct setup_options *o, const char **ret, struct err *e)
{
	char text[PATH_MAX];
	AUTO(buf_done) struct buf list = {0};
	unsigned count = 0;
	int rc = ERR_OK;

	if (o->engine != NULL)
		return take_engine(o->engine, ret, e);
	for (const struct engine *engine = engine_next(NULL); engine != NULL; engine = engine_next(engine)) {
		if ((o->bin_dir != NULL ? check_programs(engine, o->bin_dir, NULL, NULL)
		                        : find_programs(engine, NULL, "", text, NULL)) == ERR_NOTFOUND)
			continue;
		buf_printf(&list, "%s%s", count++ > 0 ? ", " : "", engine->name);
		*ret = engine->name;
	}
	if (count == 0)
		rc = err_set(e, ERR_INVAL,
		             "no database server was found: install one, or give --engine none to run only the store");
	else if (count > 1)
		rc = err_set(e, ERR_INVAL, "several database servers are installed (%s): choose one with --engine", list.data);
	while (rc != ERR_OK && dialog_ask(e, "engine", text))
		rc = take_engine(text, ret, e);
	return rc;
}

/* --- the entry --- */

static const char *choose_user(const struct setup_options *o, const struct engine *engine, const json_t *model)
{
	const struct passwd *owner;
	struct stat st;

	if (o->os_user != NULL)
		return o->os_user;
	if (o->data_dir != NULL && stat(o->data_dir, &st) == 0 && st.st_uid != 0 && (owner = getpwuid(st.st_uid)) != NULL)
		return owner->pw_name;
	return getpwnam(object_text(model, "os_user")) != NULL ? object_text(model, "os_user") : engine->os_user;
}

/* Defaults are left out. */
static void copy_settings(json_t *to, const json_t *model)
{
	static const char *const keys[][2] = {{"replication_user", "replicator"},
	                                      {"replication_tls", "auto"},
	                                      {"hba", ""},
	                                      {"settings", ""},
	                                      {"environment", ""},
	                                      {"required_paths", ""},
	                                      {"slots", ""}};

	for (size_t i = 0; i < countof(keys); i++) {
		json_t *value = json_object_get(model, keys[i][0]);

		if (json_array_size(value) > 0 || (json_is_string(value) && strcmp(json_string_value(value), keys[i][1]) != 0))
			json_object_set(to, keys[i][0], value);
	}
}

int server_find(const struct setup_options *o, const char *engine, const json_t *model, json_t **ret, struct err *e)
{
	char bin_dir[PATH_MAX], user[DIALOG_ANSWER_BYTES];

	TRY(choose_programs(o, engine_of(engine), object_text(model, "bin_dir"), bin_dir, e));
	STR_COPY(user, choose_user(o, engine_of(engine), model));
	if (getpwnam(user) == NULL)
		return err_set(e, ERR_INVAL, "the OS user \"%s\" does not exist: name the server's user with --os-user", user);
	*ret = json_pack("{s:s,s:s,s:s}", "engine", engine, "bin_dir", bin_dir, "os_user", user);
	if (*ret == NULL)
		return err_set(e, ERR_INVAL, "the path of the server's programs is not valid UTF-8");
	copy_settings(*ret, model);
	return ERR_OK;
}
