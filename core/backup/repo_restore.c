#include "core/backup/repo_restore.h"

#include "core/backup/repo_points.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/jobs/data/group_restore.h"
#include "core/node/node.h"

int repo_restore_check(const struct repo_subject *source, const json_t *restore, struct err *e)
{
	struct repo_details details = {.is_forced = json_is_true(json_object_get(restore, "force"))};
	int rc;

	TRY(repo_points_resolve(json_object_get(restore, "target"), source->name, e));
	details.target = backup_target_read_request(json_object_get(restore, "target"), e);
	if (details.target == NULL)
		return ERR_INVAL;
	rc = group_restore_check(source, &details, e);
	backup_target_set(&details.target, NULL);
	return rc;
}

void repo_restore_put_new(struct buf *sql, const char *group, const json_t *restore, int node)
{
	struct repo_state state = {0};

	repo_state_read(this_node->config, NULL, &state, NULL);
	state.id = 1;
	state.job.record = (struct job_record){.id = 1, .started_at = clock_wall_ms(), .result = JOB_RUNNING};
	state.restore.wanted_node = node;
	state.details.kind = REPO_RESTORE;
	state.details.target = backup_target_read(json_object_get(restore, "target"), NULL);
	state.details.is_forced = json_is_true(json_object_get(restore, "force"));
	STR_COPY(state.details.source, object_text(restore, "source"));
	repo_put_state(sql, group, &state);
	repo_state_done(&state);
}
