/* POST /v1/groups/GROUP/restart: begin a rolling restart, of all instances or of one node's; now or at "at",
 * ms since 1970. One plan per group: a new one takes the old one's place. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/api/request/postpone.h"
#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/control/objection.h"
#include "core/jobs/job_rows.h"
#include "core/jobs/rolling_restart.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/records/txn.h"

#include <stdio.h>

#define PAUSED_ID "302" /* the rule that refuses commands for a paused group in the same words */

/* The restart would stop a server that works, and could not start it again. An operator may still name that node. */
static int check_files(const struct group_record *g, struct err *e)
{
	size_t index = 0;

	while (ctl_group(leader_view(), index) != g)
		index++;
	for (int node = 0; node < MAX_NODES; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, node);

		if (r != NULL && r->missing_file[0] != '\0' && ctl_is_online(leader_view(), node, clock_now_ms()))
			return err_set(e, ERR_REFUSED, "on %s, %s", node_name(node), r->missing_file);
	}
	return ERR_OK;
}

static int choose(const char *group, const char *name, int64_t at, node_set *ret, struct err *e)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);
	int node = name[0] != '\0' ? codec_node(this_node->config, name) : NODE_NONE;

	if (name[0] != '\0' && (node == NODE_NONE || (g->instances & node_bit(node)) == 0))
		return err_set(e, ERR_NOTFOUND, "group %s has no instance on node \"%.40s\"", group, name);
	if (at != 0 && at <= clock_wall_ms())
		return err_set(e, ERR_INVAL, "the scheduled restart time is in the past");
	if (g->is_paused && at == 0)
		return err_set(e, ERR_REFUSED, "the group is paused: resume it first");
	if (at == 0)
		TRY(job_rows_check_group(group, e));
	if (restarts_is_running(group))
		return err_set(e, ERR_REFUSED, "a rolling restart of group %s is already in progress", group);
	if (at == 0 && node == NODE_NONE && check_files(g, e) != ERR_OK)
		return err_wrap(e, "cannot restart the group");
	*ret = node != NODE_NONE ? node_bit(node) : g->instances;
	return ERR_OK;
}

void api_group_restart(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const char *group = g->name;
	char names[MAX_NODES * NAME_SIZE], event[MAX_NODES * NAME_SIZE + 200];
	struct err e = ERR_INIT;
	struct buf sql = {0};
	node_set nodes = 0;
	struct change_answer answer = {.hint = "`mha-shell cluster status` shows whether the restart has begun"};
	bool is_forced = json_is_true(json_object_get(body, "force"));
	int64_t at, started_at;

	at = object_number(body, "at");
	if (choose(group, object_text(body, "node"), at, &nodes, &e) != ERR_OK) {
		api_error_with_id(r, e.code, e.text, NULL, e.code == ERR_REFUSED && g->is_paused && at == 0 ? PAUSED_ID : "");
		return;
	}
	if (at == 0 && !is_forced && objection_is_outdated(leader_view(), group, http_since_ms(r)) &&
	    postpone_for(r, OBJECTION_WAIT_MS))
		return;
	if (at == 0 && !is_forced && objection_check_restart(leader_view(), group, &e) != ERR_OK) {
		api_error(r, e.code, e.text, nullptr);
		return;
	}
	codec_set_format(this_node->config, nodes, names, sizeof names);
	txn_begin(&sql);
	started_at = restarts_add(group, at, nodes, is_forced, http_name(r), &sql);
	snprintf(event, sizeof event, "group %s: rolling restart of %s, %s by %.40s", group, names,
	         at != 0 ? "scheduled" : "requested", http_name(r));
	answer.body = json_pack("{s:s,s:I,s:s}", "group", group, "started_at", (json_int_t)started_at, "nodes", names);
	change_submit(r, &sql, group, event, &answer);
}
