#include "drivers/dbd/socket_link.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/usual_socket.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* A crashed server leaves its socket behind, and so does a stopped socket unit. A live one answers a datagram socket with
 * EPROTOTYPE, and its server sees no connection. */
static bool is_stale_socket(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct stat st;

	if (lstat(path, &st) != 0 || !S_ISSOCK(st.st_mode))
		return false;
	AUTO(close_local) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	STR_COPY(address.sun_path, path);
	return connect(fd, (const struct sockaddr *)&address, sizeof address) != 0 && errno == ECONNREFUSED;
}

/* The link of a group that had the port before, and whose mha-dbd was killed. */
static bool is_of_this_node(const struct config *cfg, const char *target)
{
	size_t len = strlen(cfg->run_dir);

	return strncmp(target, cfg->run_dir, len) == 0 && target[len] == '/';
}

/* Where the directory is missing, the host has no package with this layout, and symlink fails. */
static void keep_link(const struct config *cfg, const char *group, const char *path, const char *own)
{
	char target[PATH_MAX];

	if (file_read_link(path, target) && strcmp(target, own) == 0)
		return;
	if (is_of_this_node(cfg, target) || is_stale_socket(path))
		unlink(path);
	if (symlink(own, path) == 0)
		log_info("socket", "%s now leads to group %s", path, group);
}

void socket_link_keep(const struct config *cfg, const struct config_instance *inst, pid_t server_pid)
{
	char own[PATH_MAX];
	const struct usual_socket *s = usual_socket_next(nullptr, cfg, inst->group, inst->engine, inst->port, own);

	if (s == nullptr)
		return;
	if (usual_socket_is_reserved(inst->engine, inst->port)) {
		socket_link_remove(cfg, inst);
		return;
	}
	for (; s != nullptr; s = usual_socket_next(s, cfg, inst->group, inst->engine, inst->port, own))
		if (s->needed_file == nullptr || file_exists(s->needed_file))
			keep_link(cfg, inst->group, s->path, own);
	if (!procs_is_alive(server_pid, 0)) /* the guard may have looked before a link was there */
		socket_link_remove(cfg, inst);
}

void socket_link_remove(const struct config *cfg, const struct config_instance *inst)
{
	char own[PATH_MAX], target[PATH_MAX];
	const struct usual_socket *s = nullptr;

	while ((s = usual_socket_next(s, cfg, inst->group, inst->engine, inst->port, own)) != nullptr)
		if (file_read_link(s->path, target) && strcmp(target, own) == 0)
			unlink(s->path);
}
