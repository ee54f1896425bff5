#include "core/setup/system/distro_service.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/catalog_removed.h"
#include "core/setup/system/host.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BY_HAND          ": omit --service, and start the server yourself"
#define OPTION_FILE      "zz-server.cnf" /* read last */
#define ENVIRONMENT_FILE "/etc/mysql/zz-server.env"

/* Arguments: the data directory, the configuration directory and the PID file. Not pg_createcluster: if one of its steps
 * fails, it runs pg_dropcluster, which deletes the data directory. */
static const char move_settings[] = "umask 022; cd \"$1\"; mode=644\n"
                                    "[ -e postgresql.conf ] || exit 0\n"
                                    "mkdir -p \"$2\"\n"
                                    "install --backup=numbered -m 640 pg_hba.conf \"$2\"\n"
                                    "pg_conftool \"$1/postgresql.conf\" set data_directory \"$1\"\n"
                                    "pg_conftool \"$1/postgresql.conf\" set hba_file \"$2/pg_hba.conf\"\n"
                                    "pg_conftool \"$1/postgresql.conf\" set external_pid_file \"$3\"\n"
                                    "! grep -qiE '=.*(pass|secret|token)' postgresql.conf || mode=640\n"
                                    "install --backup=numbered -m $mode postgresql.conf \"$2\"\n"
                                    "[ ! -e environment ] || install --backup=numbered -m 640 environment \"$2\"\n"
                                    "echo auto >\"$2/start.conf\"\n"
                                    "sync -f \"$2\"\n"
                                    "rm -f postgresql.conf pg_hba.conf environment\n";

/* Arguments: the port and VERSION/CLUSTER. At a boot, a stopped cluster with the same port could take it first. */
static const char disable_rivals[] = "pg_lsclusters --no-header | while read -r version name port state rest; do\n"
                                     "[ \"$port $state\" = \"$1 down\" ] && [ \"$version/$name\" != \"$2\" ] || continue\n"
                                     "conf=/etc/postgresql/$version/$name/start.conf\n"
                                     "grep -qsE '^(manual|disabled)' \"$conf\" || echo manual >\"$conf\"\n"
                                     "done\n";

/* Root does not follow the links that the server's user may have put there. */
static int read_data_file(const struct config_instance *inst, const char *name, struct buf *out, struct err *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", inst->data_dir, name);
	buf_puts(out, "");
	return host_run((const char *const[]){"runuser", "-u", inst->os_user, "cat", path, NULL}, out, e);
}

static const char *set_cluster_path(struct distro_service *s)
{
	snprintf(s->path, sizeof s->path, "/etc/postgresql/%s/%s", s->server.version, s->server.cluster);
	return s->path;
}

/* An adopted database returns to its cluster. Otherwise the cluster gets the group's name, numbered if that is taken. */
static int plan_cluster(const struct config_instance *inst, struct distro_service *s, struct err *e)
{
	struct packaged *p = &s->server;
	AUTO(buf_done) struct buf version = {0};
	char *name = p->cluster;

	if (packaged_find_by_dir(inst->data_dir, p)) {
		set_cluster_path(s);
		return ERR_OK;
	}
	*p = (struct packaged){0};
	TRY(read_data_file(inst, "PG_VERSION", &version, e));
	snprintf(p->version, sizeof p->version, "%.*s", (int)strspn(version.data, "0123456789"), version.data);
	snprintf(s->path, sizeof s->path, "/usr/lib/postgresql/%s/bin/postgres", p->version);
	if (access(s->path, X_OK) != 0)
		return err_set(e, ERR_REFUSED, "Debian's package postgresql-%s is not installed" BY_HAND, p->version);
	if (packaged_find_unregistered(inst->data_dir, p)) {
		set_cluster_path(s);
		return ERR_OK;
	}
	str_copy(name, sizeof p->cluster, inst->group);
	for (; *name != '\0'; name++)
		if (*name == '-') /* the unit takes it for a slash */
			*name = '_';
	for (unsigned n = 2; access(set_cluster_path(s), F_OK) == 0; n++)
		snprintf(name, sizeof p->cluster - (size_t)(name - p->cluster), "%u", n);
	return ERR_OK;
}

static int plan_unit(const struct config_instance *inst, struct distro_service *s, struct err *e)
{
	char line[PATH_MAX];

	STR_COPY(s->server.unit, inst->engine);
	snprintf(s->path, sizeof s->path, "/etc/mysql/%s.conf.d", inst->engine);
	if (access(s->path, F_OK) != 0 || HOST_RUN(NULL, "systemctl", "cat", inst->engine) != ERR_OK)
		return err_set(e, ERR_REFUSED, "this host has no service %s that reads %s" BY_HAND, inst->engine, s->path);
	snprintf(s->path, sizeof s->path, "/etc/mysql/%s.conf.d/" OPTION_FILE, inst->engine);
	snprintf(line, sizeof line, "datadir=%s", inst->data_dir);
	if (HOST_RUN(NULL, "grep", "-qxF", line, s->path) == ERR_OK)
		return ERR_OK;
	if (access(s->path, F_OK) == 0 || HOST_RUN(NULL, "systemctl", "is-active", inst->engine) == ERR_OK)
		return err_set(e, ERR_REFUSED, "the service %s is in use for another database" BY_HAND, inst->engine);
	return ERR_OK;
}

int distro_service_plan(const struct config_instance *inst, struct distro_service *ret, struct err *e)
{
	const struct engine *engine = engine_of(inst->engine);
	bool is_usual_user = inst->os_user != NULL && engine->os_user != NULL && strcmp(inst->os_user, engine->os_user) == 0;

	*ret = (struct distro_service){0};
	if (geteuid() != 0)
		return err_set(e, ERR_REFUSED, "--service requires root");
	if (engine->has_debian_clusters && is_usual_user)
		return plan_cluster(inst, ret, e);
	if (engine->has_option_files && is_usual_user)
		return plan_unit(inst, ret, e);
	return err_set(e, ERR_REFUSED, "the distribution has no service that runs %s as this server's OS user" BY_HAND,
	               inst->engine);
}

static int start_cluster(const struct config_instance *inst, const struct distro_service *s, struct err *e)
{
	const struct packaged *p = &s->server;
	char pid_file[PATH_MAX], port[16], name[2 * PACKAGED_NAME_BYTES];

	snprintf(pid_file, sizeof pid_file, "/var/run/postgresql/%s-%s.pid", p->version, p->cluster);
	if (HOST_RUN(e, "runuser", "-u", inst->os_user, "--", "sh", "-ec", move_settings, "sh", inst->data_dir, s->path,
	             pid_file) != ERR_OK)
		return err_wrap(e, "could not move the settings to %s", s->path);
	snprintf(port, sizeof port, "%u", inst->port);
	snprintf(name, sizeof name, "%s/%s", p->version, p->cluster);
	if (HOST_RUN(e, "runuser", "-u", inst->os_user, "--", "sh", "-ec", disable_rivals, "sh", port, name) != ERR_OK)
		return err_wrap(e, "could not keep other clusters with port %s from starting at boot", port);
	if (host_has_systemd()) {
		TRY(HOST_RUN(e, "systemctl", "daemon-reload"));
		TRY(HOST_RUN(e, "systemctl", "enable", PACKAGED_CLUSTERS_UNIT));
	}
	TRY(host_flush(s->path, e));
	if (!p->is_running)
		TRY(HOST_RUN(e, "pg_ctlcluster", p->version, p->cluster, "start"));
	printf("It runs as the service postgresql@%s-%s, with its settings in %s.\n", p->version, p->cluster, s->path);
	return ERR_OK;
}

/* Not Environment=, whose values every user can ask systemd for. */
static int write_environment(const struct config_instance *inst, const struct distro_service *s, struct err *e)
{
	static const char drop_in[] = "[Service]\nEnvironmentFile=" ENVIRONMENT_FILE "\n";
	char dir[sizeof s->path], path[PATH_MAX];
	AUTO(buf_done) struct buf text = {0};

	for (unsigned i = 0; i < inst->environment_count; i++) {
		for (const char *at = inst->environment[i]; *at != '\0'; at++) {
			if (strchr("\\\"' \t", *at) != NULL)
				buf_puts(&text, "\\");
			buf_add(&text, at, 1);
		}
		buf_puts(&text, "\n");
	}
	TRY(save_file(ENVIRONMENT_FILE, text.data, text.len, 0600, e));
	snprintf(dir, sizeof dir, "/etc/systemd/system/%s.service.d", s->server.unit);
	snprintf(path, sizeof path, "%s/zz-server.conf", dir);
	TRY(HOST_RUN(e, "install", "-d", dir));
	TRY(save_file(path, drop_in, strlen(drop_in), 0644, e));
	return HOST_RUN(e, "systemctl", "daemon-reload");
}

static int start_unit(const struct config_instance *inst, const struct distro_service *s, struct err *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "/etc/mysql/%s.conf.d/" PACKAGED_UNUSED_FILE, s->server.unit);
	(void)unlink(path);
	snprintf(path, sizeof path, "%s/" STANDALONE_OPTIONS, inst->data_dir);
	if (access(path, F_OK) == 0 || access(s->path, F_OK) != 0) {
		AUTO(buf_done) struct buf options = {};

		TRY(read_data_file(inst, STANDALONE_OPTIONS, &options, e));
		TRY(save_file(s->path, options.data, options.len, 0640, e));
		TRY(HOST_RUN(e, "chgrp", inst->os_user, s->path));
		if (inst->environment_count > 0)
			TRY(write_environment(inst, s, e));
		if (unlink(path) != 0)
			return err_sys(e, errno, "could not remove \"%s\"", path);
	}
	TRY(HOST_RUN(e, "systemctl", "enable", s->server.unit));
	TRY(host_flush(HOST_UNITS_DIR, e));
	TRY(HOST_RUN(e, "systemctl", "start", s->server.unit));
	printf("It runs as the service %s, with its settings in %s.\n", s->server.unit, s->path);
	return ERR_OK;
}

int distro_service_start(const struct config_instance *inst, const struct distro_service *s, struct err *e)
{
	if (s->server.unit[0] == '\0')
		return start_cluster(inst, s, e);
	return start_unit(inst, s, e);
}
