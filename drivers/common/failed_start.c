#include "drivers/common/failed_start.h"

#include "core/base/fs_space.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOG_MAX_BYTES (256 << 10)
#define FULL_BYTES    (16 << 20) /* a WAL segment, or InnoDB's temporary tablespace */

/* A worker process starts one server at a time. */
static struct {
	char path[DRIVER_PATH_SIZE];
	off_t bytes;
} mark;

static off_t size_of(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 ? st.st_size : 0;
}

void failed_start_mark(const char *log_path)
{
	STR_COPY(mark.path, log_path);
	mark.bytes = size_of(log_path);
}

void failed_start_read(struct buf *out)
{
	off_t bytes = size_of(mark.path);

	if (bytes >= mark.bytes) /* else it was rotated */
		bytes -= mark.bytes;
	if (bytes > LOG_MAX_BYTES)
		bytes = LOG_MAX_BYTES;
	if (bytes > 0 && file_read_tail(mark.path, (size_t)bytes, out, NULL) != ERR_OK)
		buf_clear(out);
}

const char *failed_start_cause(const char *text)
{
	static const char *const words[] = {"FATAL:", "PANIC:", "[ERROR]"};
	static const char too_early[] = "FATAL:  the database system is "; /* the answer to a login, most likely ours */
	const char *first = NULL;

	for (size_t i = 0; text != NULL && i < countof(words); i++) {
		const char *at = strstr(text, words[i]);

		while (at != NULL && strncmp(at, too_early, strlen(too_early)) == 0)
			at = strstr(at + 1, words[i]);
		if (at != NULL && (first == NULL || at < first))
			first = at;
	}
	return first;
}

/* For a log in another language. Its last line only says that the server has shut down. */
static const char *line_before_last(const struct buf *text)
{
	const char *end, *start = NULL;

	if (text->len == 0)
		return "no reason found in its log";
	end = memrchr(text->data, '\n', text->len - 1);
	if (end != NULL)
		start = memrchr(text->data, '\n', (size_t)(end - text->data));
	return start != NULL ? start + 1 : text->data;
}

static bool is_port_taken(uint16_t port)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
	AUTO(close_local) int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int on = 1;

	if (fd < 0)
		return false;
	return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
	       bind(fd, (struct sockaddr *)&address, sizeof address) != 0 && errno == EADDRINUSE;
}

static bool is_disk_full(const struct driver_ctx *ctx)
{
	const char *dirs[] = {"", ctx->driver->log_dir};
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < 2 && dirs[i] != NULL; i++) {
		snprintf(path, sizeof path, "%s/%s", ctx->inst->data_dir, dirs[i]);
		if (fs_free_bytes(path) < FULL_BYTES)
			return true;
	}
	return false;
}

int failed_start_describe(const struct driver_ctx *ctx, const struct buf *text, const char *log_path, struct err *e)
{
	const char *at = failed_start_cause(text->data);
	char line[sizeof e->text];

	if (is_port_taken((uint16_t)ctx->inst->port))
		return err_set(e, ERR_CONFIG, "the server exited during startup: another program uses port %u (%s)",
		               ctx->inst->port, log_path);
	if (at == NULL)
		at = line_before_last(text);
	snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n"), at);
	return err_set(e, is_disk_full(ctx) ? ERR_CONFIG : ERR_IO, "the server exited during startup: %.*s (%s)",
	               error_text_length(line), line, log_path);
}

int failed_start_explain(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	failed_start_read(&text);
	return failed_start_describe(ctx, &text, mark.path, e);
}
