/* Run a program to its end and keep what it says. For worker processes and threads only: it blocks. */
#ifndef BASE_TOOL_H
#define BASE_TOOL_H

#include "core/base/err.h"
#include "core/base/str.h"

#include <stdbool.h>
#include <stdint.h>

struct tool {
	const char *const *argv; /* NULL-terminated, argv[0] a path */
	const char *input;       /* its standard input; NULL: nothing */
	int limit_ms;            /* SIGKILL and ERR_TIMEOUT then */
	const char *name;        /* of an operator's command: errors name it so and end in its very last line; NULL: argv[0] */
	bool is_session;         /* it gets a session of its own, and all that it leaves running there is killed when it ends */
	uint64_t ambient_caps;   /* as in struct spawn_opts */
	size_t output_max;       /* about so many bytes of output are kept; 0: 256 kB */
	const char *stop_at;     /* once its output contains this, it is killed and has succeeded; NULL: never */
	int *ret_status;         /* may be NULL; gets its status as from waitpid, or -1 if it did not start or was cut short */
	bool is_stdout_dropped;  /* only its standard error is kept */
	int stdin_fd;            /* borrowed; if not 0, it replaces `input` */
	int stdout_fd;           /* borrowed; if not 0, it gets the standard output */
	/* Called about once a second and after new output; may be NULL. True: it gets SIGINT, and two seconds to exit. */
	bool (*should_interrupt)(void *arg, const struct buf *out);
	void *arg;
};

/* out (may be NULL) gets standard output and standard error. A failure's error ends in the last line the tool wrote;
 * ERR_NOTFOUND when the program is missing. The tool dies with this process. */
int tool_run(const struct tool *t, struct buf *out, struct err *e) MUST_USE;

#endif
