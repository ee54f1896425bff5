#include "core/base/try.h"
#include "drivers/opengauss/log/terms.h"
#include "drivers/common/backup.h"
#include "drivers/pgbase/server/server.h"

int og_terms_open(struct driver_ctx *ctx, const char *data_dir, struct pg_wal *ret, struct pg_control *ret_control,
                  struct err *e)
{
	TRY(pg_read_control_within(ctx, data_dir, BACKUP_SQL_MS, ret_control, e));
	if (ret_control->segment_bytes == 0)
		return err_set(e, ERR_PROTOCOL, "pg_controldata does not show the size of a WAL segment");
	*ret = (struct pg_wal){.data_dir = data_dir, .is_opengauss = true};
	ret->segment_bytes = ret_control->segment_bytes;
	ret->page_bytes = ret_control->page_bytes;
	pg_history_fork(&ret->history, ret_control->checkpoint_timeline, 0);
	return ERR_OK;
}

uint64_t og_terms_oldest(const struct pg_wal *w, uint64_t end)
{
	uint64_t start = (end - 1) / w->segment_bytes * w->segment_bytes;
	struct pg_scan scan;

	while (start > w->segment_bytes && pg_wal_seek(w, start - w->segment_bytes, &scan))
		start -= w->segment_bytes;
	return start;
}

/* Terms only rise, so a segment is read only if the next one begins with another term. */
int og_terms_read(const struct pg_wal *w, uint64_t end, struct pg_history *ret, struct err *e)
{
	struct pg_scan scan = {0}, next;

	for (uint64_t at = og_terms_oldest(w, end); at < end && pg_wal_seek(w, at, &next); at += w->segment_bytes) {
		scan.until = next.end;
		if (scan.term != 0 && scan.term != next.term)
			TRY(pg_wal_scan(w, DRIVER_COPY_MS, &scan, e));
		if (scan.term != next.term) { /* nothing before leads here */
			ret->count = 0;
			pg_history_fork(ret, next.term, 0);
		}
		scan = next;
		scan.terms = ret;
	}
	if (scan.term == 0)
		return err_set(e, ERR_REFUSED,
		               "the WAL in \"%s\" does not have the format of openGauss: use the server's own backup tools",
		               w->data_dir);
	scan.until = end;
	return pg_wal_scan(w, DRIVER_COPY_MS, &scan, e);
}
