#include "core/leader/stored_marks.h"

#include "core/base/clock.h"
#include "core/leader/group_rows.h"
#include "core/leader/leadership.h"
#include "core/leader/state_rows.h"
#include "core/records/txn.h"

#include <string.h>

#define EVERY_MS  1000
#define COMMIT_MS 3000

static struct {
	int64_t sent_ms;
	bool is_busy;
} stored_marks;

static void committed(void *, const struct store_answer *got)
{
	stored_marks.is_busy = false;
	if (got->outcome != STORE_DONE && leader_view() != NULL)
		ctl_marks_failed(leader_view());
}

void stored_marks_tick(void)
{
	const struct group_record *g;
	struct buf sql = {0};

	if (leader_view() == NULL || stored_marks.is_busy || clock_now_ms() - stored_marks.sent_ms < EVERY_MS)
		return;
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		const struct mark *marks = ctl_take_marks(leader_view(), i);

		if (marks == NULL)
			continue;
		if (sql.len == 0)
			txn_begin(&sql);
		struct group_record marked = *g;

		memcpy(marked.marks, marks, sizeof marked.marks);
		group_rows_put(&sql, &marked, MARKS_ROW);
	}
	if (sql.len == 0)
		return;
	stored_marks.is_busy = true;
	stored_marks.sent_ms = clock_now_ms();

	txn_commit(&sql, COMMIT_MS, committed, NULL);
}
