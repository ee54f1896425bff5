#include "core/base/log.h"

#include "core/base/clock.h"
#include "core/base/last_error.h"
#include "core/base/log_form.h"
#include "core/base/log_level.h"
#include "core/base/log_repeat.h"
#include "core/base/log_writer.h"
#include "core/base/str.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define LINE_BYTES     4096
#define PREFIX_BYTES   3
#define KEPT_BYTES     (64 * 1024)
#define JOURNAL_SOCKET "/run/systemd/journal/socket"

static struct {
	const char *prog;
	const char *node;
	_Atomic enum log_level level;
	size_t (*form)(const struct log_record *r, char *buf, size_t size);
	int journal_fd;
	bool is_journal_stream;
} logger = {"mha", "", LOG_LEVEL_INFO, log_form_json, -1, false};

static _Thread_local char request[65];

/* Of all threads; who finds it taken (a signal's child, say) does without. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct log_repeat repeats;
static struct {
	char *bytes; /* NULL: nothing is kept */
	size_t at, len;
} kept;

void log_request(const char *id)
{
	snprintf(request, sizeof request, "%s", id);
}

/* --- how, and where to --- */

/* Kept open: a sandboxed program could not open it later. systemd holds the other end, whatever becomes of the journal. */
static int open_journal(void)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX, .sun_path = JOURNAL_SOCKET};
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd >= 0 && connect(fd, (struct sockaddr *)&sa, sizeof sa) == 0)
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

/* systemd.exec(5): JOURNAL_STREAM holds the device and inode of the journal's stream. Standard error may have been redirected.
 */
static bool is_stderr_the_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	struct stat st;
	char own[48];

	if (stream == NULL || fstat(STDERR_FILENO, &st) != 0)
		return false;
	snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
	return strcmp(own, stream) == 0;
}

static void choose_form(void)
{
	const char *wanted = getenv("MHA_LOG_FORMAT");

	if (wanted == NULL)
		wanted = isatty(STDERR_FILENO) == 1 ? "text" : "json";
	if (strcmp(wanted, "journald") == 0 && logger.journal_fd < 0)
		logger.journal_fd = open_journal();
	logger.form = strcmp(wanted, "text") == 0 ? log_form_text : log_form_json;
}

/* A log file that is emptied by its rotation goes on at its beginning, not behind a hole. */
static void append_always(void)
{
	struct stat st;
	int flags;

	if (fstat(STDERR_FILENO, &st) != 0 || !S_ISREG(st.st_mode))
		return;
	flags = fcntl(STDERR_FILENO, F_GETFL);
	if (flags >= 0)
		(void)fcntl(STDERR_FILENO, F_SETFL, flags | O_APPEND);
}

void log_init(const char *prog, const char *node)
{
	const char *wanted = getenv("MHA_LOG");
	enum log_level level;

	logger.prog = prog;
	logger.node = node != NULL ? node : "";
	if (wanted != NULL && log_parse_level(wanted, &level))
		logger.level = level;
	choose_form();
	logger.is_journal_stream = is_stderr_the_journal();
	append_always();
	log_level_find();
	last_error_attach();
}

void log_limit(enum log_level level)
{
	logger.level = level;
}

/* --- what was said last --- */

void log_keep(void)
{
	if (kept.bytes == NULL)
		kept.bytes = mem_alloc(KEPT_BYTES);
}

static void keep(const char *line, size_t len)
{
	size_t i;

	for (i = 0; kept.bytes != NULL && i < len; i++)
		kept.bytes[(kept.at + i) % KEPT_BYTES] = line[i];
	kept.at = (kept.at + len) % KEPT_BYTES;
	kept.len = kept.len + len < KEPT_BYTES ? kept.len + len : KEPT_BYTES;
}

void log_recent(char *buf, size_t size)
{
	size_t len, i;
	char *newline;

	pthread_mutex_lock(&lock);
	len = kept.bytes == NULL ? 0 : kept.len < size ? kept.len : size - 1;
	for (i = 0; i < len; i++)
		buf[i] = kept.bytes[(kept.at + KEPT_BYTES - len + i) % KEPT_BYTES];
	buf[len] = '\0';
	pthread_mutex_unlock(&lock);
	/* The first line was cut, unless everything is there. */
	newline = len < kept.len || kept.len == KEPT_BYTES ? strchr(buf, '\n') : NULL;
	if (newline != NULL)
		memmove(buf, newline + 1, strlen(newline + 1) + 1);
}

/* --- lines --- */

static void write_line(enum log_level level, const char *obj, const char *msg, bool is_locked)
{
	static const char *const priorities[] = {"<7>", "<6>", "<4>", "<3>"}; /* sd-daemon(3); the journal strips them */
	char prefixed[PREFIX_BYTES + LINE_BYTES], *line = prefixed + PREFIX_BYTES, when[32];
	struct log_record r = {.level = level,
	                       .when = clock_format_wall(clock_wall_ms(), when),
	                       .prog = logger.prog,
	                       .node = logger.node,
	                       .obj = obj,
	                       .msg = msg,
	                       .request = request};
	size_t len = logger.form(&r, line, LINE_BYTES);

	if (is_locked)
		keep(line, len);
	if (logger.journal_fd >= 0) {
		char entry[LINE_BYTES];

		if (send(logger.journal_fd, entry, log_form_journal(&r, entry, sizeof entry), MSG_NOSIGNAL | MSG_DONTWAIT) > 0)
			return;
	}
	if (logger.is_journal_stream) {
		line = memcpy(prefixed, priorities[level], PREFIX_BYTES);
		len += PREFIX_BYTES;
	}
	log_writer_put(line, len);
}

void log_line(enum log_level level, const char *obj, const char *fmt, ...)
{
	char msg[2048], ended[256];
	unsigned dropped;
	bool is_locked;
	int64_t now;
	va_list ap;

	if (level < log_level_now(logger.level))
		return;
	va_start(ap, fmt);
	vsnprintf(msg, sizeof msg, fmt, ap);
	va_end(ap);
	if (level == LOG_LEVEL_ERROR)
		last_error_set(msg);
	now = clock_now_ms();
	is_locked = pthread_mutex_trylock(&lock) == 0;
	dropped = log_writer_take_dropped();
	if (dropped > 0) {
		snprintf(ended, sizeof ended, "%u lines were dropped while the log could not be written", dropped);
		write_line(LOG_LEVEL_WARN, "log", ended, is_locked);
	}
	while (is_locked && log_repeat_ended(&repeats, now, ended, sizeof ended))
		write_line(LOG_LEVEL_WARN, "log", ended, true);
	if (!is_locked || level == LOG_LEVEL_DEBUG || log_repeat_pass(&repeats, obj, msg, now))
		write_line(level, obj, msg, is_locked);
	if (is_locked)
		pthread_mutex_unlock(&lock);
}
