/* Small files whose writing may take longer than a lease lasts, on a busy disk: a thread of the pool does it, not the loop. */
#ifndef RUN_SAVE_LATER_H
#define RUN_SAVE_LATER_H

#include "core/base/err.h"

#include <sys/types.h>
#include <uv.h>

/* e->code is ERR_OK when the file has the text, on the disk. */
typedef void (*save_later_cb)(void *arg, const struct err *e);

/* As save_file(), with a text; a file that has it already is left alone. path and text are copied. cb comes exactly once, from
 * the loop and never from here; not at all when the loop ends before. One at a time for each path: who comes first is not said.
 */
void save_later(uv_loop_t *loop, const char *path, const char *text, mode_t mode, save_later_cb cb, void *arg);

#endif
