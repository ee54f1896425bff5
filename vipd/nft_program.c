#include "vipd/nft_program.h"

#include "core/base/tool.h"

#include <limits.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/wait.h>
#include <unistd.h>

#define NFT_RUN_MS 10000

/* The self-contained archive has its own nft beside this program. */
static const char *find_bundled(void)
{
	static char path[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", path, sizeof path - sizeof "/nft");
	char *slash = n > 0 ? memrchr(path, '/', (size_t)n) : NULL;

	if (slash == NULL)
		return NULL;
	memcpy(slash, "/nft", sizeof "/nft");
	return access(path, X_OK) == 0 ? path : NULL;
}

static const char *find_program(void)
{
	static const char *const paths[] = {"/usr/sbin/nft", "/sbin/nft", "/usr/bin/nft", "/usr/local/sbin/nft"};
	const char *bundled = find_bundled();
	unsigned i;

	if (bundled != NULL)
		return bundled;
	for (i = 0; i < sizeof paths / sizeof paths[0]; i++)
		if (access(paths[i], X_OK) == 0)
			return paths[i];
	return NULL;
}

/* Hands the script over in memory: no file that anybody else could change between our writing and nft's reading. */
int nft_program_run(const struct buf *script, struct err *e)
{
	const char *program = find_program();
	const char *const argv[] = {program, "-f", "/proc/self/fd/0", NULL};
	struct tool t = {.argv = argv, .input = "", .limit_ms = NFT_RUN_MS, .ambient_caps = UINT64_C(1) << CAP_NET_ADMIN};
	struct buf output = {0};
	int rc, status = -1;

	if (program == NULL)
		return err_set(e, ERR_REFUSED, "the program nft is not installed (Debian package nftables)");
	if (script->len > 0)
		t.input = script->data;
	t.ret_status = &status;
	rc = tool_run(&t, &output, e);
	if (rc == ERR_IO && WIFEXITED(status) && output.len > 0) /* the lines after the first quote the script */
		rc = err_set(e, ERR_REFUSED, "%s failed: %.*s", program, (int)strcspn(output.data, "\n"), output.data);
	buf_done(&output);
	return rc;
}
