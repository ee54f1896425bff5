#include "core/run/check_files.h"

#include "core/base/file.h"
#include "core/base/listen.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/crypto/cert_files.h"
#include "core/crypto/trust_files.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEEPALIVE_IDLE_MAX_S    45
#define KEEPALIVE_PROBING_MIN_S 60
#define KEEPALIVE_MAX_S         150

/* access() as an OS user, which only root can try. Returns 0 or an errno. */
static int access_as(const char *user, const char *path, int mode)
{
	const struct passwd *pw = user != NULL && geteuid() == 0 ? getpwnam(user) : NULL;
	int status = 0;
	pid_t pid;

	if (pw == NULL)
		return access(path, F_OK) == 0 || errno == EACCES ? 0 : errno;
	pid = fork();
	if (pid == 0) {
		if (initgroups(pw->pw_name, pw->pw_gid) != 0 || setgid(pw->pw_gid) != 0 || setuid(pw->pw_uid) != 0)
			_exit(0);
		_exit(access(path, mode) == 0 ? 0 : errno);
	}
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return WEXITSTATUS(status);
}

static int check_access(const char *key, const char *path, const char *user, int mode, struct err *e)
{
	int error = path != NULL ? access_as(user, path, mode) : 0;

	if (error == EACCES)
		return err_set(e, ERR_INVAL, "%s: the OS user \"%s\" may not %s \"%s\": change its owner or mode", key, user,
		               (mode & W_OK) != 0   ? "write to"
		               : (mode & X_OK) != 0 ? "execute"
		                                    : "read",
		               path);
	return error == 0 ? ERR_OK : err_set(e, ERR_INVAL, "%s: \"%s\": %s", key, path, strerror(error));
}

/* Finds dir, or the nearest directory above it that exists. */
static int find_existing(const char *key, const char *dir, char path[PATH_MAX], struct err *e)
{
	struct stat st = {.st_mode = S_IFDIR};

	str_copy(path, PATH_MAX, dir);
	while (stat(path, &st) != 0 && errno != EACCES && strcmp(path, "/") != 0) {
		char *slash = strrchr(path, '/');

		slash[slash == path ? 1 : 0] = '\0';
	}
	return S_ISDIR(st.st_mode) ? ERR_OK : err_set(e, ERR_INVAL, "%s: \"%s\" is not a directory", key, path);
}

/* The directory is writable, or the nearest one above it that exists is. */
static int check_writable(const char *key, const char *dir, const char *user, struct err *e)
{
	char path[PATH_MAX];

	TRY(find_existing(key, dir, path, e));
	if (strcmp(path, dir) == 0 || access_as(user, path, W_OK | X_OK) == 0)
		return check_access(key, path, user, W_OK | X_OK, e);
	return err_set(e, ERR_INVAL, "%s: the OS user \"%s\" cannot create \"%s\": run `install -d -m 700 -o %s %s`", key, user,
	               dir, user, dir);
}

/* `user` has an effect only if root starts mhad. */
static int check_os_user(const struct config *c, const struct config_instance *inst, struct err *e)
{
	const struct passwd *pw = inst->os_user != NULL ? getpwnam(inst->os_user) : NULL;

	if (inst->os_user == NULL && (geteuid() == 0 || c->user != NULL))
		return err_set(e, ERR_INVAL, "os_user is missing: the server cannot run as root; name its OS user");
	if (inst->os_user != NULL && pw == NULL)
		return err_set(e, ERR_NOTFOUND, "os_user: the OS user \"%s\" does not exist", inst->os_user);
	if (pw != NULL && pw->pw_uid == 0)
		return err_set(e, ERR_INVAL, "os_user: the server cannot run as root; name its own OS user");
	return ERR_OK;
}

/* mhad creates a missing data root itself, so the server's user only has to reach it. */
static int check_data_root(const struct config_instance *engine, struct err *e)
{
	char path[PATH_MAX];

	TRY(find_existing("data_root", engine->data_dir, path, e));
	return check_access("data_root", path, engine->os_user, access(engine->data_dir, F_OK) == 0 ? W_OK | X_OK : X_OK, e);
}

static int check_server(const struct config *c, struct config_instance *inst, bool is_engine, struct err *e)
{
	char dir[PATH_MAX];
	unsigned major = 0;

	if (engine_of(inst->engine)->is_simulated)
		return ERR_OK;
	if (is_engine)
		TRY(bin_dir_resolve(c, inst, e));
	if (engine_of(inst->engine)->has_majors)
		major = bin_dir_data_major(inst->data_dir);
	if (inst->bin_dir[0] != '\0' && (major == 0 || bin_dir_find(c, inst, major, dir, NULL) != ERR_OK))
		TRY(bin_dir_check(inst, e));
	TRY(check_os_user(c, inst, e));
	return is_engine ? check_data_root(inst, e) : check_writable("data_dir", inst->data_dir, inst->os_user, e);
}

static int check_server_certificate(const struct config *c, struct err *e)
{
	AUTO(mem_free_secret_local) char *server = NULL;
	AUTO(mem_free_secret_local) char *joined = NULL;
	AUTO(free_local) char *ca = NULL;

	TRY(trust_read_file(c->tls.server, &server, e));
	TRY(trust_read_file(c->tls.ca, &ca, e));
	TRY(cert_files_join_server(server, ca, &joined, e));
	return cert_files_check_server(c, joined, e);
}

static bool can_read(const char *path)
{
	return path != NULL && access(path, R_OK) == 0;
}

static int check_certificates(const struct config *c, struct err *e)
{
	const char *const files[][2] = {{"tls: ca", c->tls.ca},         {"tls: cert", c->tls.cert}, {"tls: key", c->tls.key},
	                                {"tls: server", c->tls.server}, {"sql: cert", c->sql.cert}, {"sql: key", c->sql.key}};
	struct pki_expiry expiry;
	struct err dates = ERR_INIT;

	for (size_t i = 0; i < countof(files); i++)
		TRY(check_access(files[i][0], files[i][1], c->user, R_OK, e));
	if (can_read(c->tls.key)) {
		TRY(cert_files_check_node(c, false, &expiry, e));
		if (cert_files_check_node(c, true, &expiry, &dates) != ERR_OK) /* a node starts with one that is out of date */
			fprintf(stderr, "mhad: warning: %s\n", dates.text);
	}
	if (can_read(c->tls.server) && c->instances_count + c->engines_count > 0 && check_server_certificate(c, e) != ERR_OK)
		return err_wrap(e, "tls: server: \"%s\"", c->tls.server);
	if (can_read(c->sql.key))
		TRY(cert_files_check_sql(c, &expiry, e));
	return ERR_OK;
}

/* 0: unknown. */
static unsigned long read_keepalive(const char *name)
{
	char path[64];
	AUTO(buf_done) struct buf text = {0};
	unsigned long value = 0;

	snprintf(path, sizeof path, "/proc/sys/net/ipv4/tcp_keepalive_%s", name);
	if (file_read_tail(path, 32, &text, NULL) == ERR_OK && text.len > 0)
		value = strtoul(text.data, NULL, 10);
	return value;
}

static const struct engine *find_keepalive_user(const struct config_instance *servers, unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		if (engine_of(servers[i].engine)->uses_host_keepalives)
			return engine_of(servers[i].engine);
	return NULL;
}

/* Keepalives must find a lost client soon, and outlast a suspension. */
static void warn_about_keepalives(const struct config *c)
{
	unsigned long idle_s = read_keepalive("time"), probing_s = read_keepalive("intvl") * read_keepalive("probes");
	const struct engine *engine = find_keepalive_user(c->instances, c->instances_count);

	if (engine == NULL)
		engine = find_keepalive_user(c->engines, c->engines_count);
	if (idle_s == 0 || engine == NULL)
		return;
	if (idle_s <= KEEPALIVE_IDLE_MAX_S && probing_s >= KEEPALIVE_PROBING_MIN_S && idle_s + probing_s <= KEEPALIVE_MAX_S)
		return;
	fprintf(stderr,
	        "mhad: warning: %s uses this host's TCP keepalives, which check a client after %lu s and give up %lu s later; "
	        "to free the locks of lost clients and keep live sessions through an outage, set the sysctls "
	        "net.ipv4.tcp_keepalive_time=10, net.ipv4.tcp_keepalive_intvl=5 and net.ipv4.tcp_keepalive_probes=20\n",
	        engine->title, idle_s, probing_s);
}

/* mhad creates the default backup directory itself. */
static void warn_about_host(const struct config *c)
{
	char standard[PATH_MAX];
	struct err e = ERR_INIT;

	snprintf(standard, sizeof standard, "%s/backup", c->state_dir);
	if (strcmp(c->backup.dir, standard) != 0 && check_writable("backup: dir", c->backup.dir, c->user, &e) != ERR_OK)
		fprintf(stderr, "mhad: warning: %s\n", e.text);
	if (!listen_is_here(c->address))
		fprintf(stderr, "mhad: warning: address: %s is not configured on any interface of this host\n", c->address);
	warn_about_keepalives(c);
}

int check_files(struct config *c, struct err *e)
{
	TRY(check_writable("state_dir", c->state_dir, NULL, e));
	TRY(check_writable("run_dir", c->run_dir, NULL, e));
	for (unsigned i = 0; i < c->instances_count; i++)
		if (check_server(c, &c->instances[i], false, e) != ERR_OK)
			return err_wrap(e, "instances: group \"%s\"", c->instances[i].group);
	for (unsigned i = 0; i < c->engines_count; i++)
		if (check_server(c, &c->engines[i], true, e) != ERR_OK)
			return err_wrap(e, "engines: \"%s\"", c->engines[i].group);
	TRY(check_certificates(c, e));
	TRY(check_access("fence: command", c->fence.command, c->user, X_OK, e));
	if (c->watchdog.mode == WATCHDOG_REQUIRED)
		TRY(check_access("watchdog: device", c->watchdog.device, NULL, F_OK, e));
	warn_about_host(c);
	return ERR_OK;
}
