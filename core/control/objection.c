#include "core/control/objection.h"

#include "core/base/str.h"
#include "core/control/facts.h"
#include "core/control/rank.h"

#include <stdio.h>

/* A restart in place keeps these. */
#define LOST_BY_MOVE (LOCAL_UNLOGGED | LOCAL_SLOTS)

static const struct local_data *local_of(const struct group *g, int node)
{
	static const struct local_data nothing;

	return node != NODE_NONE ? &g->inst[node].r.local : &nothing;
}

/* The tables of a server are unknown right after its start. */
static bool may_be_emptied(const struct local_data *d)
{
	return (d->kinds & LOCAL_EMPTIED) != 0 || (d->unknown & LOCAL_MEMORY) != 0;
}

void objection_set_setting(struct ctl *c, const char *group, int node, const char *name)
{
	struct group *g = view_group(c, group);

	if (g != nullptr)
		STR_COPY(g->inst[node].other_setting, name);
}

unsigned objection_to(const struct ctl *, const struct group *g, int target)
{
	const struct local_data *primary = local_of(g, g->rec.primary);
	unsigned kept = ~g->rec.disposable, objections = 0;

	if ((primary->kinds & kept & LOST_BY_MOVE) != 0)
		objections |= OBJECTION_LOCAL_DATA;
	if ((primary->unknown & kept & LOST_BY_MOVE) != 0)
		objections |= OBJECTION_UNCHECKED;
	/* After the checkpoint, the primary's check is newer than the target's, and may show rows that both have just got. */
	if ((primary->kinds & kept & LOCAL_MEMORY) != 0 && may_be_emptied(local_of(g, target)) &&
	    g->rec.state != STATE_CHECKPOINT)
		objections |= OBJECTION_EMPTIED;
	if (target != NODE_NONE && g->inst[target].other_setting[0] != '\0')
		objections |= OBJECTION_SETTINGS;
	return objections;
}

static const char *way_forward(unsigned kinds)
{
	if ((kinds & LOCAL_SLOTS) == 0)
		return "set the policy disposable=tables, or use --force";
	if (kinds == LOCAL_SLOTS)
		return "drop them or make them permanent, set the policy disposable=slots, or use --force";
	return "set the policy disposable=all, or use --force";
}

void objection_explain(const struct ctl *c, const struct group *g, int target, char *buf, size_t size)
{
	const struct local_data *primary = local_of(g, g->rec.primary);
	unsigned objections = objection_to(c, g, target), lost = LOST_BY_MOVE & ~g->rec.disposable;
	char names[LOCAL_TEXT_SIZE];

	buf[0] = '\0';
	if ((objections & OBJECTION_LOCAL_DATA) != 0)
		snprintf(buf, size, "it would lose %s: %s", local_data_describe(primary, lost, names),
		         way_forward(primary->kinds & lost));
	else if ((objections & OBJECTION_UNCHECKED) != 0)
		snprintf(buf, size,
		         "%s could not be checked for unlogged tables and replication slots: see its log, or use --force",
		         view_node_name(c, g->rec.primary));
	else if ((objections & OBJECTION_EMPTIED) != 0)
		snprintf(buf, size, "a restart of %s has emptied its %s: fill them again, %s", view_node_name(c, target),
		         local_data_describe(primary, LOCAL_MEMORY, names), way_forward(LOCAL_MEMORY));
	else if ((objections & OBJECTION_SETTINGS) != 0)
		snprintf(buf, size, "the setting %s on %s differs from the primary's: see `cluster status`, or use --force",
		         g->inst[target].other_setting, view_node_name(c, target));
}

/* In the order in which the rules begin these switchovers. */
bool objection_applies(const struct ctl *c, const struct group *g)
{
	if (g->rec.state == STATE_CHECKPOINT)
		return g->is_guarded && !rank_is_emergency(c, g);
	if (g->rec.state != STATE_STEADY || g->rec.primary == NODE_NONE)
		return false;
	if (g->cmd.request_id != 0)
		return g->cmd.kind == COMMAND_SWITCHOVER && !g->cmd.overrules;
	if (facts_is_planned(c, g, 0))
		return !g->rec.is_plan_forced;
	return c->nodes[g->rec.primary].id.is_maintenance && (g->rec.forced_away & node_bit(g->rec.primary)) == 0;
}

bool objection_prefers_restart(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;
	const struct local_data *local = local_of(g, primary);
	const struct instance_report *r;

	/* After a restart of mhad the kinds are unknown. */
	if (((local->kinds | local->unknown) & ~g->rec.disposable & LOST_BY_MOVE) == 0)
		return false;
	r = &g->inst[primary].r;
	return r->process == DBD_PROC_STOPPED && r->is_clean && r->disk == DBD_DISK_FINE && view_is_online(c, primary) &&
	       !c->nodes[primary].is_leaving;
}

void objection_note_move(struct group *g)
{
	if (local_data_describe(local_of(g, g->rec.primary), LOST_BY_MOVE, g->left_behind)[0] != '\0')
		g->left_on = g->rec.primary;
}

void objection_emit(const struct ctl *c, struct group *g, struct update *u)
{
	struct action *a;

	if (g->left_behind[0] == '\0' || u->action_count == UPDATE_MAX_ACTIONS)
		return;
	a = update_add(u, ACTION_WARN, g->left_on, g->rec.name);
	snprintf(a->text, sizeof a->text, "%s do not replicate, and were left behind on %s", g->left_behind,
	         view_node_name(c, g->left_on));
	g->left_behind[0] = '\0';
}

unsigned objection_to_best(const struct ctl *c, const char *group)
{
	const struct group *g = view_group(c, group);

	return g != nullptr && g->rec.primary != NODE_NONE ? objection_to(c, g, rank_target(c, g)) : 0;
}

int objection_check_switchover(const struct ctl *c, const char *group, int target, struct err *e)
{
	const struct group *g = view_group(c, group);
	char why[OBJECTION_TEXT_SIZE];

	if (g == nullptr || g->rec.primary == NODE_NONE)
		return ERR_OK;
	if (target == NODE_NONE)
		target = rank_target(c, g);
	objection_explain(c, g, target, why, sizeof why);
	return why[0] != '\0' ? err_set(e, ERR_REFUSED, "%s", why) : ERR_OK;
}

/* A replica that has lost its copy of the rows stops when the primary changes one, so every node counts. */
int objection_check_restart(const struct ctl *c, const char *group, struct err *e)
{
	const struct group *g = view_group(c, group);
	const struct local_data *primary;
	char names[LOCAL_TEXT_SIZE];

	if (g == nullptr || (g->rec.disposable & LOCAL_MEMORY) != 0)
		return ERR_OK;
	primary = local_of(g, g->rec.primary);
	if ((primary->kinds & LOCAL_MEMORY) != 0)
		return err_set(e, ERR_REFUSED, "a restart would empty %s: convert them to InnoDB, %s",
		               local_data_describe(primary, LOCAL_MEMORY, names), way_forward(LOCAL_MEMORY));
	if ((primary->unknown & LOCAL_MEMORY) != 0)
		return err_set(e, ERR_REFUSED, "%s could not be checked for MEMORY tables: see its log, or use --force",
		               view_node_name(c, g->rec.primary));
	return ERR_OK;
}

bool objection_is_outdated(const struct ctl *c, const char *group, int64_t since_ms)
{
	const struct group *g = view_group(c, group);

	if (g == nullptr || g->rec.state != STATE_STEADY || local_of(g, g->rec.primary)->checks == 0)
		return false;
	if (!view_is_fresh(c, g, g->rec.primary) || !rank_is_working(g, g->rec.primary))
		return false;
	/* A check that was reported after the request may have run before it, and must not be the ground for a refusal. */
	if (local_of(g, g->rec.primary)->kinds != 0)
		return g->inst[g->rec.primary].prior_check_ms < since_ms;
	return g->inst[g->rec.primary].checked_ms < since_ms;
}
