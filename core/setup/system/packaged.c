#include "core/setup/system/packaged.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/engine.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/network.h"
#include "core/setup/system/undo.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINE_BYTES    8192
#define PGDG_OLDEST   10
#define PGDG_NEWEST   24
#define FORMER_CONF   "before-mha.conf" /* pg_conftool requires the suffix */
#define UNUSED_NOTICE "# While mha4rdb runs this database, this file is NOT READ: use `mha-shell group edit-config`."

static const char *start_conf(const struct packaged *p, char buf[PATH_MAX])
{
	snprintf(buf, PATH_MAX, "/etc/postgresql/%s/%s/start.conf", p->version, p->cluster);
	return buf;
}

/* Without the file, a cluster starts at boot. */
static bool starts_at_boot(const struct packaged *p)
{
	char path[PATH_MAX], line[DIALOG_ANSWER_BYTES];
	AUTO(fclose_local) FILE *f = fopen(start_conf(p, path), "re");
	bool is_auto = true;

	if (f == NULL)
		return true;
	while (fgets(line, sizeof line, f) != NULL) {
		const char *word = line + strspn(line, " \t");

		if (strncmp(word, "manual", strlen("manual")) == 0 || strncmp(word, "disabled", strlen("disabled")) == 0)
			is_auto = false;
	}
	return is_auto;
}

/* A line is "15 main 5432 online postgres /var/lib/postgresql/15/main /var/log/...". */
static bool read_cluster(const char *line, uint16_t port, const char *data_dir, struct packaged *ret)
{
	char port_text[8], wanted[8], state[PACKAGED_NAME_BYTES], conf_dir[PATH_MAX];

	*ret = (struct packaged){0};
	snprintf(wanted, sizeof wanted, "%u", port);
	if (sscanf(line, "%63s %63s %7s %63s %*s %511s", ret->version, ret->cluster, port_text, state, ret->data_dir) != 5)
		return false;
	snprintf(ret->description, sizeof ret->description, "the PostgreSQL cluster %s/%s", ret->version, ret->cluster);
	ret->is_running = strncmp(state, "online", strlen("online")) == 0;
	ret->is_enabled = starts_at_boot(ret);
	snprintf(conf_dir, sizeof conf_dir, "/etc/postgresql/%s/%s", ret->version, ret->cluster);
	if (data_dir != NULL)
		return host_is_same_file(data_dir, ret->data_dir) || host_is_same_file(data_dir, conf_dir);
	return strcmp(port_text, wanted) == 0 &&
	       (ret->is_running || (ret->is_enabled && host_has_systemd() &&
	                            HOST_RUN(NULL, "systemctl", "is-enabled", PACKAGED_CLUSTERS_UNIT) == ERR_OK));
}

static bool find_cluster(uint16_t port, const char *data_dir, struct packaged *ret)
{
	AUTO(buf_done) struct buf out = {0};
	bool is_found = false;
	char *line, *rest;

	if (!host_is_empty("/etc/postgresql", NULL) &&
	    host_run((const char *const[]){"pg_lsclusters", "--no-header", NULL}, &out, NULL) == ERR_OK)
		for (rest = out.data; !is_found && (line = strsep(&rest, "\n")) != NULL;)
			is_found = read_cluster(line, port, data_dir, ret);
	return is_found;
}

static void read_unit(const char *unit, struct packaged *ret)
{
	*ret = (struct packaged){0};
	STR_COPY(ret->unit, unit);
	snprintf(ret->description, sizeof ret->description, "the service %s", ret->unit);
	ret->is_running = HOST_RUN(NULL, "systemctl", "is-active", unit) == ERR_OK;
	ret->is_enabled = HOST_RUN(NULL, "systemctl", "is-enabled", unit) == ERR_OK;
}

/* A unit's port is not known: one that runs while the port is free uses another. */
static bool find_unit(const char *unit, uint16_t port, struct packaged *ret)
{
	char socket_unit[PACKAGED_NAME_BYTES + sizeof ".socket"];

	read_unit(unit, ret);
	if (!network_is_port_used(port))
		return ret->is_enabled && !ret->is_running;
	snprintf(socket_unit, sizeof socket_unit, "%s.socket", unit);
	if (HOST_RUN(NULL, "systemctl", "is-active", socket_unit) == ERR_OK)
		ret->is_running = true; /* for its clients */
	return ret->is_running;
}

/* The service of an RPM package. */
static bool find_versioned_unit(uint16_t port, struct packaged *ret)
{
	char unit[PACKAGED_NAME_BYTES], prefix[PACKAGED_NAME_BYTES];

	for (int major = PGDG_OLDEST; major <= PGDG_NEWEST; major++) {
		snprintf(prefix, sizeof prefix, "/usr/pgsql-%d", major);
		snprintf(unit, sizeof unit, "postgresql-%d", major);
		if (access(prefix, F_OK) == 0 && find_unit(unit, port, ret))
			return true;
	}
	return access("/usr/bin/pg_lsclusters", F_OK) != 0 && find_unit(PACKAGED_CLUSTERS_UNIT, port, ret);
}

bool packaged_find_by_port(uint16_t port, struct packaged *ret)
{
	if (find_cluster(port, NULL, ret))
		return true;
	if (!host_has_systemd())
		return false;
	for (const struct engine *engine = engine_next(NULL); engine != NULL; engine = engine_next(engine)) {
		if (engine->port != port)
			continue;
		if (engine->has_debian_clusters && find_versioned_unit(port, ret))
			return true;
		for (size_t i = 0; i < countof(engine->units) && engine->units[i] != NULL; i++)
			if (find_unit(engine->units[i], port, ret))
				return true;
	}
	return false;
}

bool packaged_find_by_dir(const char *data_dir, struct packaged *ret)
{
	bool is_unit_dir = false;

	for (const struct engine *engine = engine_next(NULL); engine != NULL; engine = engine_next(engine)) {
		if (!host_has_systemd() || !host_is_same_file(data_dir, engine->unit_data_dir))
			continue;
		is_unit_dir = true;
		for (size_t i = 0; i < countof(engine->units) && engine->units[i] != NULL; i++) {
			if (HOST_RUN(NULL, "systemctl", "cat", engine->units[i]) == ERR_OK) {
				read_unit(engine->units[i], ret);
				return true;
			}
		}
	}
	return !is_unit_dir && find_cluster(0, data_dir, ret);
}

/* out gets "" if systemd does not answer. */
static void read_property(const char *unit, const char *name, struct buf *out)
{
	buf_puts(out, "");
	if (host_run((const char *const[]){"systemctl", "show", "--value", "-p", name, unit, NULL}, out, NULL) != ERR_OK)
		out->data[0] = '\0';
	out->data[strcspn(out->data, "\n")] = '\0';
}

static bool read_service_name(pid_t pid, char ret[PACKAGED_NAME_BYTES])
{
	char line[PATH_MAX];
	bool is_found = false;

	snprintf(line, sizeof line, "/proc/%d/cgroup", (int)pid);
	AUTO(fclose_local) FILE *f = fopen(line, "re");

	if (f == NULL)
		return false;
	while (!is_found && fgets(line, sizeof line, f) != NULL) {
		if (fnmatch("@(0:|*:name=systemd):*/*.service\n", line, FNM_EXTMATCH) == 0) {
			*strrchr(line, '.') = '\0';
			is_found = str_copy(ret, PACKAGED_NAME_BYTES, strrchr(line, '/') + 1);
		}
	}
	return is_found;
}

/* A server that was started by hand may be in the control group of another service, such as ssh or cron. */
bool packaged_find_by_pid(pid_t pid, struct packaged *ret)
{
	char unit[PACKAGED_NAME_BYTES], number[16];
	AUTO(buf_done) struct buf main_pid = {0};
	bool is_found;

	if (!host_has_systemd() || !read_service_name(pid, unit))
		return false;
	snprintf(number, sizeof number, "%d", (int)pid);
	read_property(unit, "MainPID", &main_pid);
	is_found = strcmp(main_pid.data, number) == 0;
	for (const struct engine *engine = engine_next(NULL); engine != NULL; engine = engine_next(engine))
		is_found |= fnmatch(engine->unit_pattern, unit, FNM_CASEFOLD) == 0;
	read_unit(unit, ret);
	return is_found && ret->is_running;
}

/* Appends one word without its quotes, and returns what follows it. */
static const char *read_word(const char *at, struct buf *out)
{
	char quote = '\0';

	for (; *at != '\0' && (quote != '\0' || strchr(" \t\r\n", *at) == NULL); at++) {
		if (*at == '\\' && at[1] != '\0')
			buf_add(out, ++at, 1);
		else if (*at == quote)
			quote = '\0';
		else if (quote == '\0' && (*at == '"' || *at == '\''))
			quote = *at;
		else
			buf_add(out, at, 1);
	}
	return at + strspn(at, " \t\r\n");
}

static void add_environment_file(const char *path, json_t *variables)
{
	char line[LINE_BYTES], name[PACKAGED_NAME_BYTES];
	AUTO(fclose_local) FILE *f = fopen(path, "re");

	if (f == NULL)
		return;
	while (fgets(line, sizeof line, f) != NULL) {
		AUTO(buf_done) struct buf variable = {0};
		int value_at = 0;

		if (sscanf(line, " %63[A-Za-z0-9_] = %n", name, &value_at) != 1 || value_at == 0)
			continue;
		buf_printf(&variable, "%s=", name);
		read_word(line + value_at, &variable);
		json_array_append_new(variables, json_string(variable.data));
	}
}

void packaged_add_environment(const struct packaged *p, json_t *variables)
{
	AUTO(buf_done) struct buf variable = {0};
	AUTO(buf_done) struct buf text = {0};

	if (p->unit[0] == '\0') {
		buf_printf(&text, "/etc/postgresql/%s/%s/environment", p->version, p->cluster);
		add_environment_file(text.data, variables);
	} else {
		read_property(p->unit, "Environment", &text);
		for (const char *at = text.data; *at != '\0'; buf_clear(&variable)) {
			at = read_word(at, &variable);
			json_array_append_new(variables, json_string(variable.data));
		}
	}
}

static int disable_cluster(const struct packaged *p, struct err *e)
{
	char path[PATH_MAX];
	FILE *f;
	bool is_written;

	if (p->is_running) {
		UNDO_COMMAND("pg_ctlcluster", p->version, p->cluster, "start");
		TRY(HOST_RUN(e, "pg_ctlcluster", p->version, p->cluster, "stop"));
	}
	if (!p->is_enabled) /* perhaps by an interrupted run */
		return host_flush(start_conf(p, path), e);
	if (host_has_systemd())
		UNDO_COMMAND("systemctl", "daemon-reload");
	undo_content(start_conf(p, path));
	f = fopen(path, "we");
	is_written = f != NULL && fputs("# Set by mhad, which runs its own server in the place of this one.\nmanual\n", f) >= 0;
	if ((f != NULL && fclose(f) != 0) || !is_written)
		return err_sys(e, errno, "could not write %s", path);
	TRY(host_flush(path, e));
	return host_has_systemd() ? HOST_RUN(e, "systemctl", "daemon-reload") : ERR_OK;
}

static void prepare_undo(const struct packaged *p)
{
	if (p->is_running)
		UNDO_COMMAND("systemctl", "start", p->unit);
	if (p->is_enabled)
		UNDO_COMMAND("systemctl", "enable", p->unit);
}

/* A socket unit, such as Debian 12's mariadb.socket, would keep the port and start the server for the next client. */
static int disable_triggers(const char *unit, struct err *e)
{
	AUTO(buf_done) struct buf names = {};

	read_property(unit, "TriggeredBy", &names);
	for (char *rest = names.data, *name; (name = strsep(&rest, " ")) != NULL && name[0] != '\0';) {
		struct packaged trigger;

		read_unit(name, &trigger);
		prepare_undo(&trigger);
		TRY(HOST_RUN(e, "systemctl", "disable", "--now", name));
	}
	return ERR_OK;
}

/* Beside the option files and not in them, because a package upgrade would stop at each edited one. */
static void mark_options_unused(const char *unit)
{
	static const char text[] = "The servers that mha4rdb runs do NOT READ the files in /etc/mysql.\n"
	                           "Change their options with `mha-shell group edit-config`.\n";
	char path[PATH_MAX];

	snprintf(path, sizeof path, "/etc/mysql/%s.conf.d", unit);
	if (access(path, F_OK) != 0)
		return;
	snprintf(path, sizeof path, "/etc/mysql/%s.conf.d/" PACKAGED_UNUSED_FILE, unit);
	if (access(path, F_OK) == 0)
		return;
	undo_remove(path);
	(void)!save_file(path, text, strlen(text), 0644, nullptr); /* it only informs */
}

int packaged_disable(const struct packaged *p, struct err *e)
{
	dialog_say("stopping and disabling %s; its data is kept", p->description);
	if (p->unit[0] == '\0')
		return disable_cluster(p, e);
	/* The undo runs backwards, and systemd starts a socket only while its service is stopped. */
	prepare_undo(p);
	TRY(disable_triggers(p->unit, e));
	TRY(HOST_RUN(e, "systemctl", "disable", "--now", p->unit));
	mark_options_unused(p->unit);
	return host_flush(HOST_UNITS_DIR, e);
}

/* The directory belongs to the server's user, who could direct root's writes with links. A failure only costs the notice. */
static void mark_unused(const struct packaged *p, bool can_undo)
{
	static const char add[] = "cd \"$1\" && for f in pg_hba.conf pg_ident.conf environment " FORMER_CONF "; do\n"
	                          "[ ! -O $f ] || [ -L $f ] || grep -qxF \"$2\" $f || sed -i \"1i $2\" $f; done";
	static const char remove[] = "cd \"$1\" && for f in pg_hba.conf pg_ident.conf environment " FORMER_CONF "; do\n"
	                             "! grep -qsxF \"$2\" $f || sed -i 1d $f; done";
	char dir[PATH_MAX];
	struct stat st;

	snprintf(dir, sizeof dir, "/etc/postgresql/%s/%s", p->version, p->cluster);
	const struct passwd *owner = stat(dir, &st) == 0 ? getpwuid(st.st_uid) : nullptr;

	if (owner == nullptr)
		return;
	if (can_undo)
		UNDO_COMMAND(HOST_AS(owner->pw_name), "sh", "-c", remove, "sh", dir, UNUSED_NOTICE);
	(void)HOST_RUN(nullptr, HOST_AS(owner->pw_name), "sh", "-c", add, "sh", dir, UNUSED_NOTICE);
}

int packaged_unregister(const char *data_dir, bool can_undo, struct err *e)
{
	char conf[PATH_MAX], former[PATH_MAX];
	struct packaged p;

	if (!find_cluster(0, data_dir, &p))
		return ERR_OK;
	snprintf(conf, sizeof conf, "/etc/postgresql/%s/%s/postgresql.conf", p.version, p.cluster);
	snprintf(former, sizeof former, "/etc/postgresql/%s/%s/" FORMER_CONF, p.version, p.cluster);
	dialog_say("renaming the unused %s to " FORMER_CONF ", so that purging PostgreSQL cannot delete the database", conf);
	if (rename(conf, former) != 0)
		return err_sys(e, errno, "could not rename %s", conf);
	if (can_undo)
		UNDO_COMMAND("mv", former, conf);
	mark_unused(&p, can_undo);
	return save_sync_parent(former, e);
}

static bool names_data_dir(const char *conf, const char *data_dir)
{
	AUTO(buf_done) struct buf value = {};

	buf_puts(&value, "");
	if (host_run((const char *const[]){"pg_conftool", "-s", conf, "show", "data_directory", NULL}, &value, NULL) != ERR_OK)
		return false;
	value.data[strcspn(value.data, "\n")] = '\0';
	return host_is_same_file(value.data, data_dir);
}

bool packaged_find_unregistered(const char *data_dir, struct packaged *p)
{
	char path[PATH_MAX];
	bool is_found = false;
	AUTO(globfree) glob_t files = {0};

	snprintf(path, sizeof path, "/etc/postgresql/%s/*/" FORMER_CONF, p->version);
	glob(path, 0, NULL, &files);
	for (size_t i = 0; !is_found && i < files.gl_pathc; i++) {
		if (sscanf(files.gl_pathv[i], "/etc/postgresql/%*[^/]/%63[^/]", p->cluster) != 1)
			continue;
		snprintf(path, sizeof path, "/etc/postgresql/%s/%s/postgresql.conf", p->version, p->cluster);
		is_found = access(path, F_OK) != 0 && names_data_dir(files.gl_pathv[i], data_dir);
	}
	return is_found;
}
