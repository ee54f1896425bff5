#include "core/config/usual_socket.h"

#include "core/base/file.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/config_defaults.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OPTION_FILES    "/etc/{my.cnf,my.cnf.d/*.cnf,mysql/*.cnf,mysql/*.d/*.cnf}"
#define OPTION_FILE_MAX (1 << 20)

const struct usual_socket *usual_socket_next(const struct usual_socket *previous, const struct config *c, const char *group,
                                             const char *engine, unsigned port, char ret_own[PATH_MAX])
{
	const struct usual_socket *s = previous != nullptr ? previous + 1 : engine_of(engine)->sockets;

	if (strcmp(c->run_dir, CONFIG_RUN_DIR) != 0 || port != engine_of(engine)->port || s == nullptr || s->path == nullptr)
		return nullptr;
	snprintf(ret_own, PATH_MAX, "%s/%s/%s", c->run_dir, group, s->own_name);
	return s;
}

static bool leaves_port_free(const char *line, unsigned port)
{
	line += strspn(line, " \t");
	if (fnmatch("port*([ \t])=*", line, FNM_EXTMATCH) == 0)
		return strtoul(line + strcspn(line, "0123456789"), NULL, 10) != port;
	return fnmatch("skip[-_]networking*", line, 0) == 0;
}

bool usual_socket_is_reserved(const char *engine, unsigned port)
{
	bool is_reserved = false;
	AUTO(buf_done) struct buf text = {0};
	AUTO(globfree) glob_t files = {0};

	if (!engine_of(engine)->has_option_files)
		return false;
	glob(OPTION_FILES, GLOB_BRACE, NULL, &files);
	for (size_t i = 0; i < files.gl_pathc; i++)
		if (file_read_tail(files.gl_pathv[i], OPTION_FILE_MAX, &text, NULL) == ERR_OK)
			buf_puts(&text, "\n");
	for (char *rest = text.data; rest != NULL && !is_reserved;)
		is_reserved = leaves_port_free(strsep(&rest, "\n"), port);
	return is_reserved;
}
