#include "drivers/check/scan.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/task.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* No write may wait more than 50 ms for a verification, and releasing a lock or ending a statement takes some of that. */
#define LOCK_MS 40
#define LOOK_MS 20

void scan_add_table(json_t *tables, const char *database, const char *table, const char *name, int64_t bytes, bool is_catalog)
{
	AUTO(buf_done) struct buf key = {};
	AUTO(free_local) char *text = str_utf8(name);

	buf_printf(&key, "%zu:%s%s", strlen(database), database, table);
	json_object_set_new(tables, key.data,
	                    json_pack("{s:s,s:s,s:s,s:I,s:b}", "database", database, "table", table, "name", text, "bytes",
	                              (json_int_t)bytes, "catalog", is_catalog));
}

void scan_begin_lock(struct scan *s)
{
	s->unlock_ms = clock_now_ms() + LOCK_MS;
}

int scan_wait(struct scan *s, int fd, int64_t until_ms, struct err *e)
{
	if (s->unlock_ms != 0)
		until_ms = MIN(until_ms, s->unlock_ms);
	while (!task_has_ended()) {
		int64_t now_ms = clock_now_ms();

		if (now_ms >= until_ms)
			return err_set(e, ERR_TIMEOUT, "timed out");
		if (now_ms >= s->look_ms) {
			s->look_ms = now_ms + LOOK_MS;
			if (s->unlock_ms == 0 && s->steps->is_blocking(s))
				return err_set(e, ERR_REFUSED, "reading it kept a client or replay waiting");
		}
		if (task_poll(fd, (int)(MIN(until_ms, s->look_ms) - now_ms)))
			return ERR_OK;
	}
	return err_set(e, ERR_UNREACHABLE, "the verification has ended");
}
