/* Reads from this node's own copy: no leader, no lease, and maybe old. */
#include "store/frontend/work/database.h"
#include "store/frontend/work/work_place.h"

static void ran_cb(void *arg, const struct dq_result *r)
{
	struct work *w = arg;
	struct work_result out = {.is_last = r->is_last,
	                          .may_show = true,
	                          .column_count = r->column_count,
	                          .row_count = r->row_count,
	                          .columns = r->columns,
	                          .values = r->values};
	struct sqlerr e = SQLERR_INIT;

	if (r->is_last)
		w->mirror_job = NULL;
	if (r->code == 0) {
		work_answer(w, &out);
	} else if (r->code == MIRROR_NOT_AVAILABLE) {
		sqlerr_set(&e, "57P03", "%s", r->message);
		work_answer_error(w, &e, false, false);
	} else {
		work_answer_code(w, r);
	}
}

/* The control process needs the system database to report and alert without a leader. It takes the access list and the
 * member list from a copy only if they are newer than those that it has saved. */
static void mirror_start(struct work *w)
{
	struct mirror *m = w->who.is_control && w->who.db->is_system ? w->who.ws->control_mirror : w->who.db->mirror;

	w->mirror_job = mirror_run(m, w->st.schema, w->st.sql, w->st.params, w->st.param_count, ran_cb, w);
}

static void mirror_leave(struct work *w)
{
	if (w->mirror_job != NULL)
		mirror_abandon(w->mirror_job);
	w->mirror_job = NULL;
}

/* Whether it runs or waits for its turn behind somebody else's. */
static void mirror_stop(struct work *w)
{
	if (w->mirror_job == NULL)
		return;
	mirror_leave(w);
	work_answer_canceled(w);
}

static void mirror_hold(struct work *w, bool is_paused)
{
	if (w->mirror_job != nullptr)
		mirror_pause(w->mirror_job, is_paused);
}

const struct work_place work_mirror = {mirror_start, mirror_stop, mirror_leave, mirror_hold};
