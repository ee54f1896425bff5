#include "core/setup/system/address_probe.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "core/ipc/vip_msg.h"
#include "core/setup/system/host.h"

#include <string.h>
#include <sys/wait.h>

#define RUN_LIMIT_MS 30000

int address_probe(const char *address, const char *allow_path, struct err *e)
{
	char vipd[PATH_MAX];
	const char *option = allow_path != NULL ? "--allow" : NULL;
	const char *const argv[] = {host_program("mha-vipd", vipd), "--probe", address, option, allow_path, NULL};
	AUTO(buf_done) struct buf out = {0};
	int status = -1;
	int rc = tool_run(&(struct tool){.argv = argv, .limit_ms = RUN_LIMIT_MS, .ret_status = &status}, &out, e);

	if (rc != ERR_OK && WIFEXITED(status) && out.len > 0) {
		if (WEXITSTATUS(status) == VIP_EXIT_IN_USE)
			rc = ERR_EXISTS;
		else if (WEXITSTATUS(status) == VIP_EXIT_NO_INTERFACE)
			rc = ERR_NOTFOUND;
		rc = err_set(e, rc, "%.*s", (int)strcspn(out.data, "\n"), out.data);
	}
	return rc;
}
