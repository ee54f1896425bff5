#include "core/setup/adoption.h"

#include "core/base/file.h"
#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/setup/exposure.h"
#include "core/setup/server.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/manual_server.h"
#include "core/setup/system/service.h"
#include "core/setup/system/undo.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define ORIGINAL_SUFFIX ".before-mha"
#define SURVEY_SUFFIX   ".adoption"

static const struct plan *begun; /* NULL: the node has not touched the database */
static json_t *restore_request;  /* NULL: the server has no run-time settings */

static json_t *make_request(const struct plan *p, json_t *instance, json_t *variables)
{
	json_auto_t *config =
	        json_pack("{s:s,s:s,s:s,s:{s:i,s:i,s:i},s:[O]}", "cluster", p->cluster, "node", p->node, "address", p->address,
	                  "ports", "peer", p->ports.peer, "raft", p->ports.raft, "sql", p->ports.sql, "instances", instance);
	AUTO(free_local) char *text = json_dumps(config, 0);

	return json_pack("{s:s,s:b,s:O}", "config", text, "has_port", p->options->port != 0, "variables", variables);
}

/* The answer may have passwords, so it is kept in memory. */
static int run_survey(const json_t *request, json_t **ret, struct err *e)
{
	AUTO(close_local) int fd = memfd_create("survey", MFD_CLOEXEC);
	char dbd[PATH_MAX], path[DIALOG_ANSWER_BYTES];

	if (fd < 0)
		return err_sys(e, errno, "memfd_create");
	snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getpid(), fd);
	if (json_dumpfd(request, fd, 0) != 0)
		return err_sys(e, errno, "could not write the request for mha-dbd");
	TRY(HOST_RUN(e, host_program("mha-dbd", dbd), "--survey", path));
	*ret = json_loadfd(fd, 0, NULL);
	if (*ret == NULL)
		return err_set(e, ERR_PROTOCOL, "invalid response from mha-dbd");
	if (json_object_get(*ret, "error") != NULL)
		return err_set(e, ERR_REFUSED, "%s", object_text(*ret, "error"));
	return ERR_OK;
}

static const char *survey_path(const char *config_path, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s" SURVEY_SUFFIX, config_path);
	return ret;
}

int adoption_save_survey(const struct plan *p, struct err *e)
{
	json_auto_t *saved = json_copy(p->survey);
	char path[PATH_MAX];

	json_object_set(saved, "data_dir", json_object_get(json_array_get(p->instances, 0), "data_dir"));
	AUTO(free_local) char *text = json_dumps(saved, 0);

	if (text == NULL)
		return err_set(e, ERR_NOMEM, "could not save the settings of the existing server");
	undo_remove(survey_path(p->options->config, path));
	return save_file(path, text, strlen(text), 0600, e);
}

/* An interrupted run may have stopped the server, with its command line and SET GLOBAL values, and replaced its files. A server
 * that has been started since then knows better. */
static void prefer_saved_survey(struct plan *p, const char *dir)
{
	char path[PATH_MAX];
	json_auto_t *saved = json_load_file(survey_path(p->options->config, path), 0, NULL);
	json_int_t pid = object_number(p->survey, "pid");

	if (saved == NULL || !host_is_same_file(object_text(saved, "data_dir"), dir) ||
	    (pid != 0 && pid != object_number(saved, "pid")))
		return;
	dialog_say("using the settings that an interrupted run has saved in %s", path);
	json_object_update(p->survey, saved);
	json_object_set_new(p->survey, "pid", json_integer(pid));
}

/* Values may be secret. */
static void show_names(const char *title, const json_t *lines)
{
	if (json_array_size(lines) > 0)
		dialog_say("%s:", title);
	for (size_t i = 0; i < json_array_size(lines); i++) {
		const char *line = json_string_value(json_array_get(lines, i));

		dialog_say("  %.*s", (int)strcspn(line, "="), line);
	}
}

static void show(const json_t *survey, json_int_t port)
{
	const json_t *differences = json_object_get(survey, "differences");

	show_names("options that are carried over", json_object_get(survey, "settings"));
	show_names("environment variables that are carried over", json_object_get(survey, "environment"));
	show_names("paths that every other data node needs too", json_object_get(survey, "required_paths"));
	dialog_say("what will differ after the adoption:");
	if (port != object_number(survey, "port"))
		dialog_say("  the port is %d instead of %d", (int)port, (int)object_number(survey, "port"));
	for (size_t i = 0; i < json_array_size(differences); i++)
		dialog_say("  %s", json_string_value(json_array_get(differences, i)));
}

static bool is_stopped_by_driver(const json_t *instance)
{
	return engine_of(object_text(instance, "engine"))->is_stopped_by_driver;
}

static int plan_stop(const struct plan *p, const json_t *instance, const json_t *survey, struct err *e)
{
	pid_t pid = (pid_t)object_number(survey, "pid");

	dialog_say("warning: no known service runs the server (process %d): make sure that nothing starts it again", (int)pid);
	(void)err_set(e, ERR_REFUSED,
	              "the server is running: give --stop-existing to have it restarted as the group's primary");
	if (!is_stopped_by_driver(instance) && !p->options->stop_existing && !p->options->dry_run &&
	    !dialog_confirm(e, "restart it?"))
		return ERR_REFUSED;
	return manual_server_record(pid, object_text(instance, "os_user"), (uint16_t)object_number(survey, "port"),
	                            (int)object_number(survey, "stop_signal"), e);
}

int adoption_plan(struct plan *p, json_t *instance, const char *vip, struct err *e)
{
	static const char *const lists[] = {"hba", "settings", "environment", "required_paths"};
	const char *dir = object_text(instance, "data_dir");
	json_auto_t *variables = json_array();
	struct packaged service;
	bool has_service = packaged_find_by_dir(dir, &service);

	/* The database may already have an account with the default name, whose password and privileges must not change. */
	json_object_set_new(instance, "replication_user", json_string("mha_replicator"));
	if (has_service)
		packaged_add_environment(&service, variables);
	json_auto_t *request = make_request(p, instance, variables);
	int rc = run_survey(request, &p->survey, e);

	if (json_array_size(json_object_get(p->survey, "statements")) > 0) {
		json_object_set(request, "statements", json_object_get(p->survey, "statements"));
		restore_request = json_incref(request);
	}
	if (rc != ERR_OK)
		return err_wrap(e, "cannot adopt the database in %s", dir);
	prefer_saved_survey(p, dir);
	for (size_t i = 0; i < countof(lists); i++)
		if (json_array_size(json_object_get(p->survey, lists[i])) > 0)
			json_object_set(instance, lists[i], json_object_get(p->survey, lists[i]));
	if (p->options->port == 0)
		json_object_set(instance, "port", json_object_get(p->survey, "port"));
	show(p->survey, object_number(instance, "port"));
	if (exposure_plan(p, vip, (uint16_t)object_number(instance, "port"), e) != ERR_OK)
		return err_wrap(e, "cannot adopt the database in %s", dir);

	pid_t pid = (pid_t)object_number(p->survey, "pid");

	if (has_service && (service.unit[0] == '\0' || !service.is_running))
		plan_disable(p, &service);
	if (pid == 0 || (has_service && service.unit[0] == '\0'))
		return ERR_OK;
	if (!packaged_find_by_pid(pid, &service))
		return plan_stop(p, instance, p->survey, e);
	plan_disable(p, &service);
	return ERR_OK;
}

int adoption_restore_settings(struct err *e)
{
	json_auto_t *reply = NULL;

	if (restore_request != NULL && run_survey(restore_request, &reply, e) != ERR_OK)
		return err_wrap(e, "could not restore the values of SET GLOBAL");
	return ERR_OK;
}

bool adoption_frees_port(const struct plan *p, uint16_t port)
{
	return object_number(p->survey, "pid") != 0 && object_number(p->survey, "port") == port;
}

/* Numbered backups keep what an interrupted run has saved. */
static int replace_file(const char *user, const char *path, const char *hex, mode_t mode, struct err *e)
{
	char original[PATH_MAX + sizeof ORIGINAL_SUFFIX + 16];
	unsigned char *content;
	bool is_linked;
	long len = 0;
	int rc;

	dialog_say("writing %s", path);
	snprintf(original, sizeof original, "%s" ORIGINAL_SUFFIX, path);
	for (unsigned number = 2; access(original, F_OK) == 0; number++)
		snprintf(original, sizeof original, "%s" ORIGINAL_SUFFIX ".%u", path, number);
	is_linked = link(path, original) == 0; /* so that no interruption leaves the server without the file */
	if (is_linked || rename(path, original) == 0)
		UNDO_COMMAND(HOST_AS(user), "mv", original, path);
	else if (errno == ENOENT)
		UNDO_COMMAND(HOST_AS(user), "rm", "-f", path);
	else
		return err_sys(e, errno, "could not rename %s", path);
	content = OPENSSL_hexstr2buf(hex, &len);
	rc = save_file(path, content, (size_t)len, mode, e);
	if (rc != ERR_OK && is_linked) /* mv refuses two names of one file */
		(void)unlink(path);
	OPENSSL_free(content);
	return rc;
}

/* Becomes the directory's owner, who could otherwise direct root's writes with links. The caller changes back. */
static int write_as_owner(const json_t *instance, json_t *files, struct err *e)
{
	const char *dir = object_text(instance, "data_dir"), *user = object_text(instance, "os_user"), *name;
	const struct passwd *pw = getpwnam(user);
	struct stat st;
	json_t *hex;

	if (pw == NULL || stat(dir, &st) != 0 || setegid(pw->pw_gid) != 0 || seteuid(pw->pw_uid) != 0)
		return err_sys(e, errno, "could not write to %s as \"%s\"", dir, user);
	json_object_foreach(files, name, hex) {
		char path[PATH_MAX];

		snprintf(path, sizeof path, "%s/%s", dir, name);
		TRY(replace_file(user, path, json_string_value(hex), st.st_mode & 0640, e));
	}
	return ERR_OK;
}

int adoption_write_files(const struct plan *p, struct err *e)
{
	if (p->survey != NULL)
		undo_try(manual_server_restart);
	if (json_object_size(json_object_get(p->survey, "files")) == 0)
		return ERR_OK;

	int rc = write_as_owner(json_array_get(p->instances, 0), json_object_get(p->survey, "files"), e);

	if (seteuid(0) != 0 || setegid(getgid()) != 0)
		abort();
	return rc;
}

/* A database without a postgresql.conf of its own has yet to be adopted by hand, and needs Debian's. */
static bool needs_debian_settings(const struct config_instance *inst)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/postgresql.conf", inst->data_dir);
	return server_has_database(inst->engine, inst->data_dir) && access(path, F_OK) != 0;
}

int adoption_secure(const struct config *c, const char *config_path, bool can_undo, struct err *e)
{
	char path[PATH_MAX];

	if (!save_is_absent(survey_path(config_path, path))) /* the directory may have become read-only */
		TRY(file_remove(path, e));
	for (unsigned i = 0; i < c->instances_count; i++) {
		const struct config_instance *inst = &c->instances[i];

		if (engine_of(inst->engine)->has_debian_clusters && !needs_debian_settings(inst))
			TRY(packaged_unregister(inst->data_dir, can_undo, e));
	}
	return ERR_OK;
}

/* The survey only has to find the process. If it fails, the node says what is wrong with the database. */
int adoption_continue(struct plan *p, const struct config *c, struct err *e)
{
	const struct config_instance *inst = c->instances;

	if (c->instances_count == 0 || !server_has_database(inst->engine, inst->data_dir) ||
	    engine_of(inst->engine)->is_stopped_by_driver)
		return ERR_OK;
	STR_COPY(p->cluster, c->cluster);
	STR_COPY(p->node, c->node);
	STR_COPY(p->address, c->address);
	p->ports = c->ports;

	json_auto_t *instance = json_pack("{s:s,s:s,s:s,s:s,s:s,s:i,s:s}", "group", inst->group, "engine", inst->engine,
	                                  "bin_dir", inst->bin_dir, "os_user", inst->os_user, "data_dir", inst->data_dir,
	                                  "port", inst->port, "replication_user", inst->replication_user);
	json_auto_t *variables = json_array();
	json_auto_t *request = make_request(p, instance, variables);
	json_auto_t *survey = NULL;

	if (run_survey(request, &survey, NULL) == ERR_OK && object_number(survey, "pid") != 0)
		TRY(plan_stop(p, instance, survey, e));
	return manual_server_stop(p->options->timeout_ms, e);
}

/* The database stays where it is, so it keeps whatever clients have written meanwhile. */
static int revert(struct err *e)
{
	char dbd[PATH_MAX];

	if (begun == NULL)
		return ERR_OK;
	TRY(manual_server_stop(INT64_MAX, e));
	if (service_run_and_show((const char *const[]){host_program("mha-dbd", dbd), "--config", begun->options->config,
	                                               "--group", object_text(json_array_get(begun->instances, 0), "group"),
	                                               "--revert", NULL},
	                         true) != ERR_OK)
		return err_set(e, ERR_IO, "the database keeps some changes of the adoption");
	return ERR_OK;
}

void adoption_prepare_undo(void)
{
	undo_try(revert);
}

int adoption_begin(const struct plan *p, struct err *e)
{
	if (p->survey == NULL)
		return ERR_OK;
	begun = p;
	if (is_stopped_by_driver(json_array_get(p->instances, 0)))
		return ERR_OK;
	TRY(manual_server_stop(p->options->timeout_ms, e));
	return dialog_check_interrupt(e);
}

void adoption_set_untouched(void)
{
	begun = NULL;
}
