#include "core/setup/system/service.h"

#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/spawn.h"
#include "core/base/try.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define STOP_LIMIT_MS 150000
#define POLL_US       100000

static struct {
	const struct config *config;
	bool is_systemd;
	struct spawned child; /* pid 0: none */
} service;

bool service_uses_systemd(const char *config_path)
{
	return strcmp(config_path, CONFIG_DEFAULT_PATH) == 0 && host_has_systemd() &&
	       HOST_RUN(NULL, "systemctl", "cat", "mhad") == ERR_OK;
}

bool service_is_background(void)
{
	return service.child.pid != 0;
}

const char *service_log(void)
{
	if (service.is_systemd)
		return "`journalctl -u mhad`";
	return service_is_background() ? SERVICE_LOG : "the log of mhad";
}

int service_run_and_show(const char *const *argv, bool is_always_shown)
{
	AUTO(buf_done) struct buf out = {0};
	int rc = host_run(argv, &out, NULL);
	char *line, *rest = out.data;

	while ((rc != ERR_OK || is_always_shown) && (line = strsep(&rest, "\n")) != NULL)
		if (line[0] != '\0')
			dialog_say("  %s", line);
	return rc;
}

int service_check_fence(struct err *e)
{
	char vipd[PATH_MAX];

	if (service_run_and_show((const char *const[]){host_program("mha-vipd", vipd), "--check", NULL}, false) == ERR_OK)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "the test of the firewall failed; the reason is above");
}

int service_check(const char *config_path, struct err *e)
{
	char mhad[PATH_MAX];

	if (service_run_and_show((const char *const[]){host_program("mhad", mhad), "--config", config_path, "--check", NULL},
	                         false) == ERR_OK)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "this configuration cannot work; the reason is above");
}

static bool is_locked(void)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/mhad.lock", service.config->run_dir);
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	return flock(fd, LOCK_SH | LOCK_NB) != 0;
}

static bool has_exited(int wait_ms)
{
	struct pollfd p = {.fd = service.child.pidfd, .events = POLLIN};
	int n;

	while ((n = poll(&p, 1, wait_ms)) < 0 && errno == EINTR)
		;
	return n > 0;
}

int service_check_running(struct err *e)
{
	if (service_is_background() ? !has_exited(0) : is_locked())
		return ERR_OK;
	if (service.is_systemd)
		(void)service_run_and_show((const char *const[]){"journalctl", "--unit=mhad", "--lines=10", "--output=cat",
		                                                 NULL},
		                           true);
	else if (service_is_background())
		(void)service_run_and_show((const char *const[]){"tail", "-n", "10", SERVICE_LOG, NULL}, true);
	return err_set(e, ERR_IO, "mhad has stopped; see %s", service_log());
}

/* The firewall rules outlive mha-vipd, and would keep the database's port closed. */
static int stop(struct err *e)
{
	char vipd[PATH_MAX];

	dialog_say("stopping mhad; see %s for its messages", service_log());
	if (service.is_systemd)
		TRY(HOST_RUN(e, "systemctl", "stop", "mhad"));
	if (service_is_background() && (kill(service.child.pid, SIGTERM) != 0 || !has_exited(STOP_LIMIT_MS)))
		return err_set(e, ERR_TIMEOUT, "mhad (pid %d) did not stop", (int)service.child.pid);
	if (config_needs_vipd(service.config) && HOST_RUN(e, host_program("mha-vipd", vipd), "--unload") != ERR_OK)
		dialog_say("mhad: warning: %s", e->text);
	return ERR_OK;
}

static int start_unit(bool can_undo, struct err *e)
{
	dialog_say("starting the service mhad");
	if (can_undo && HOST_RUN(NULL, "systemctl", "is-enabled", "mhad") != ERR_OK)
		UNDO_COMMAND("systemctl", "disable", "mhad");
	if (can_undo)
		undo_call(stop);
	TRY(HOST_RUN(e, "systemctl", "enable", "mhad"));
	TRY(host_flush(HOST_UNITS_DIR, e));
	if (HOST_RUN(e, "systemctl", "start", "mhad") == ERR_OK)
		return ERR_OK;
	TRY(service_check_running(e));
	return err_wrap(e, "could not start the service");
}

static int start_background(const char *config_path, bool can_undo, struct err *e)
{
	char mhad[PATH_MAX], config[PATH_MAX];
	const char *const argv[] = {host_program("mhad", mhad), "--config", config, NULL};
	struct spawn_opts o = SPAWN_INIT;

	dialog_say("starting mhad in the background; its log is " SERVICE_LOG);
	AUTO(close_local) int null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
	AUTO(close_local) int log_fd = open(SERVICE_LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);

	if (log_fd < 0)
		return err_sys(e, errno, "could not open " SERVICE_LOG);
	if (realpath(config_path, config) == NULL)
		return err_sys(e, errno, "%s", config_path);
	o.argv = argv;
	o.cwd = "/";
	o.new_session = true;
	o.stdin_fd = null_fd;
	o.stdout_fd = o.stderr_fd = log_fd;
	TRY(spawn_start(&o, &service.child, e));
	if (can_undo)
		undo_call(stop);
	return ERR_OK;
}

int service_start(const struct config *c, const char *config_path, bool can_undo, struct err *e)
{
	service.config = c;
	service.is_systemd = service_uses_systemd(config_path);
	if (!is_locked())
		return service.is_systemd ? start_unit(can_undo, e) : start_background(config_path, can_undo, e);
	return can_undo ? err_set(e, ERR_REFUSED, "another mhad is already using %s: stop it first", c->run_dir) : ERR_OK;
}

/* The supervisor limits the time of its own stop. */
int service_stop(const struct config *c, const char *config_path, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {0};
	pid_t pid = 0;
	struct stat st;

	service.config = c;
	dialog_say("stopping mhad");
	if (service_uses_systemd(config_path))
		TRY(HOST_RUN(e, "systemctl", "stop", "mhad"));
	snprintf(path, sizeof path, "%s/mhad.lock", c->run_dir);
	/* The node's user owns the directory, and must not choose whom root signals. */
	if (lstat(path, &st) == 0 && st.st_uid == geteuid() &&
	    file_read_tail(path, sizeof "2147483647", &text, NULL) == ERR_OK && text.len > 0)
		pid = (pid_t)strtol(text.data, NULL, 10);
	if (is_locked() && (pid <= 1 || kill(pid, SIGTERM) != 0))
		return err_set(e, ERR_REFUSED, "could not stop mhad: stop it, and repeat this command as root");
	while (is_locked())
		usleep(POLL_US);
	return ERR_OK;
}
