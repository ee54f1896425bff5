/* Structured logs on stderr, one line per fact, the object first:
 * {"ts":"...","level":"info","prog":"mhad","node":"n1","obj":"group main","msg":"..."} (JSON), or plain text on a terminal.
 * docs/logs.md tells operators about it. */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdbool.h>
#include <stddef.h>

enum log_level { LOG_LEVEL_DEBUG, LOG_LEVEL_INFO, LOG_LEVEL_WARN, LOG_LEVEL_ERROR, LOG_LEVEL_NONE };

/* prog and node are borrowed for the life of the process. MHA_LOG=debug|info|warn|error sets the level (info),
 * MHA_LOG_FORMAT=json|text|journald the form. */
void log_init(const char *prog, const char *node);

/* From now on only lines of at least this level. */
void log_limit(enum log_level level);

/* obj names what the line is about ("group main", "node n2"); borrowed for the call. The same line again and again is held back
 * after a while, and then counted (log_repeat.h). */
void log_line(enum log_level level, const char *obj, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* Lines of this thread carry "request":id from now on; "": no more. Copied. */
void log_request(const char *id);

/* From now on the newest lines are kept in memory; log_recent copies whole ones, ended by NUL. */
void log_keep(void);
void log_recent(char *buf, size_t size);

/* "debug", "info", "warn", "error". */
bool log_parse_level(const char *name, enum log_level *ret);

#define log_debug(obj, ...) log_line(LOG_LEVEL_DEBUG, obj, __VA_ARGS__)
#define log_info(obj, ...)  log_line(LOG_LEVEL_INFO, obj, __VA_ARGS__)
#define log_warn(obj, ...)  log_line(LOG_LEVEL_WARN, obj, __VA_ARGS__)
#define log_error(obj, ...) log_line(LOG_LEVEL_ERROR, obj, __VA_ARGS__)

#define SERVICE_LOG "/var/log/mhad.log" /* of an mhad that init or join has started in the background */

#endif
