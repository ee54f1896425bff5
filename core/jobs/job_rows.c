#include "core/jobs/job_rows.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/jobs/data/repo_subject.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define COMMIT_MS 5000
#define RETRY_MS  500

static struct job_row *rows;
static struct job_row *by_group; /* the first row of each group */

struct job_time job_rows_now(void)
{
	return (struct job_time){clock_now_ms(), clock_wall_ms()};
}

int job_rows_check_group(const char *group, struct err *e)
{
	return repo_check_group(ctl_find_group(leader_view(), group), e);
}

void *job_rows_find(const struct job_row_type *type, const char *group)
{
	struct job_row *first, *row;

	HASH_FIND_STR(by_group, group, first);
	row = first;
	while (row != NULL && row->type != type)
		row = row->sibling;
	if (row == NULL) {
		assert(type->size >= sizeof *row);
		row = mem_alloc(type->size);
		*row = (struct job_row){.type = type, .next = rows};
		STR_COPY(row->group, group);
		rows = row;
		if (first == NULL) {
			HASH_ADD_STR(by_group, group, row);
		} else {
			row->sibling = first->sibling;
			first->sibling = row;
		}
	}
	if (!row->is_loaded) {
		row->is_loaded = true;
		type->load(row);
	}
	return row;
}

static void forget(struct job_row *row)
{
	if (!row->is_loaded)
		return;
	if (row->type->done != NULL)
		row->type->done(row);
	memset(row + 1, 0, row->type->size - sizeof *row);
	buf_done(&row->events);
	row->saving = (struct job_saving){0};
	row->is_loaded = false;
}

void job_rows_forget(const struct job_row_type *type, bool (*is_outdated)(const void *state))
{
	for (struct job_row *row = rows; row != NULL; row = row->next)
		if (row->type == type && row->is_loaded && is_outdated(row))
			forget(row);
}

void job_rows_add_event(struct job_row *row, bool is_warning, const char *text)
{
	AUTO(free_local) char *utf8 = str_utf8(text);

	log_info("jobs", "%s", utf8);
	txn_event(&row->events, is_warning ? "warning" : "info", row->group, utf8);
	job_mark_unsaved(&row->saving);
}

static void saved(void *arg, const struct store_answer *got)
{
	struct job_row *row = arg;

	row->is_writing = false;
	node_hurry();
	if (got->outcome != STORE_DONE)
		row->retry_ms = clock_now_ms() + RETRY_MS;
	if (row->saving.sent != 0) /* else it was forgotten meanwhile */
		job_end_save(&row->saving, got->outcome == STORE_DONE);
}

static void save(struct job_row *row)
{
	struct buf sql = {0};

	if (row->is_writing || clock_now_ms() < row->retry_ms || !job_begin_save(&row->saving))
		return;
	row->is_writing = true;
	txn_begin(&sql);
	row->type->put(row, &sql);
	if (row->events.len > 0)
		buf_puts(&sql, row->events.data);
	buf_done(&row->events);
	txn_commit(&sql, COMMIT_MS, saved, row);
}

void job_rows_tick(void)
{
	for (struct job_row *row = rows; row != NULL; row = row->next) {
		if (!node_has_generation())
			forget(row);
		if (!row->is_loaded || leader_view() == NULL)
			continue;
		if (row->group[0] == '\0' || ctl_find_group(leader_view(), row->group) != NULL)
			save(row);
		else if (row->type->is_needed == NULL || !row->type->is_needed(row))
			forget(row);
	}
}

void job_rows_begin(const json_t *)
{
	if (this_node->leadership != LEADERSHIP_REFRESHING)
		for (struct job_row *row = rows; row != NULL; row = row->next)
			forget(row);
}
