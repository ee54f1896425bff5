/* Writes log lines to standard error. A write to a file on a stalled disk blocks, even with O_NONBLOCK, so the processes that
 * keep deadlines leave it to a thread. */
#ifndef BASE_LOG_WRITER_H
#define BASE_LOG_WRITER_H

#include <stddef.h>

/* Starts the thread, which inherits the caller's capabilities and makes only the system calls write and futex after this call
 * has returned. Without the thread, lines are written directly. */
void log_writer_start(void);

/* Returns when the line is written, or after 100 ms. While the thread is behind, lines are queued without waiting, and dropped
 * if 64 kB are queued. */
void log_writer_put(const char *line, size_t len);

/* Once the thread has caught up: how many lines were dropped since the last call. */
unsigned log_writer_take_dropped(void);

#endif
