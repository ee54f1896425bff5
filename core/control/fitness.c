#include "core/control/fitness.h"

#include "core/control/history_id.h"
#include "core/control/rank.h"
#include "core/control/stall.h"

#include <stdarg.h>
#include <stdio.h>

#define APPLY_DELAY_LIMIT_S 10
#define BUSY_S              2
#define BEHIND_MS           1500
#define SILENT_MS           500   /* twice the interval of a server's probes */
#define PORT_PROBES_MS      15000 /* a port that has opened is known to be open by then */
#define INSPECTION_MS       35000 /* a database is inspected again within this time */

/* Returns true. why may be NULL. */
__attribute__((format(printf, 2, 3))) static bool unfit(char *why, const char *format, ...)
{
	va_list args;

	if (why == NULL)
		return true;
	va_start(args, format);
	vsnprintf(why, FITNESS_TEXT_SIZE, format, args);
	va_end(args);
	return true;
}

struct port_probes {
	node_set reached_by, missed_by;
};

/* The last report of a lost primary still counts: with two nodes there is no other. */
static struct port_probes port_probes_of(const struct ctl *c, const struct group *g, int node)
{
	struct port_probes p = {0};

	for (int other = 0; other < c->node_count; other++) {
		if (other != g->rec.primary && !view_is_fresh(c, g, other))
			continue;
		if ((g->inst[other].r.ports_reached & node_bit(node)) != 0)
			p.reached_by |= node_bit(other);
		if ((g->inst[other].r.ports_missed & node_bit(node)) != 0)
			p.missed_by |= node_bit(other);
	}
	return p;
}

/* If any node reaches the port, the fault may be with those that do not. */
static bool is_port_closed(const struct ctl *c, const struct group *g, int node, char *why)
{
	struct port_probes p = port_probes_of(c, g, node);
	char names[96];

	if (p.missed_by == 0 || p.reached_by != 0)
		return false;
	return unfit(why, "its database port %u is not reachable from %s: check the firewall", g->inst[node].r.port,
	             view_set_names(c, p.missed_by, names, sizeof names));
}

/* A defect that the primary shares does not make the replica the worse choice. */
static bool has_defect(const struct group *g, int node, enum defect_kind kind, char *why)
{
	const struct defects *own = &g->inst[node].r.defects;

	for (uint32_t i = 0; i < own->count; i++)
		if (own->list[i].kind == kind && !defects_have(&g->inst[g->rec.primary].r.defects, &own->list[i]))
			return unfit(why, "%s", own->list[i].text);
	return false;
}

/* Nobody expects a promotion of the others. */
static bool is_meant_to_take_over(const struct group *g, int node)
{
	return !rank_is_delayed(g, node) && (g->rec.tags.nofailover & node_bit(node)) == 0;
}

/* A slot that the primary has lost is not held against a replica. */
static bool lacks_slot(const struct group *g, int node, char *why)
{
	const struct instance_report *r = &g->inst[node].r;

	if (!is_meant_to_take_over(g, node) || (r->slots_unready & g->inst[g->rec.primary].r.slots_held) == 0)
		return false;
	return unfit(why, "%s", r->slot_text[0] != '\0' ? r->slot_text : "its permanent slots have not been checked yet");
}

static bool has_reason(const struct ctl *c, const struct group *g, int node, enum unfit_reason reason, char *why)
{
	const struct instance_report *r = &g->inst[node].r;

	switch (reason) {
	case UNFIT_HISTORY:
		return history_id_is_other(g, node) && unfit(why, "its data has another history than the primary's");
	case UNFIT_WATCHDOG:
		return c->nodes[node].lacks_watchdog && unfit(why, "its watchdog is required, but not usable");
	case UNFIT_DISK:
		return r->disk_error[0] != '\0' && unfit(why, "a disk takes no writes: %s", r->disk_error);
	case UNFIT_PORT:
		return has_defect(g, node, DEFECT_PORT, why) || is_port_closed(c, g, node, why);
	case UNFIT_DATABASE:
		return has_defect(g, node, DEFECT_DATABASE, why);
	case UNFIT_DAMAGE:
		return has_defect(g, node, DEFECT_DAMAGE, why);
	case UNFIT_VERIFY:
		if (r->other_values[0] != '\0')
			return unfit(why, "%s", r->other_values);
		return (g->failed_verify & node_bit(node)) != 0 && unfit(why, "its data failed verification");
	case UNFIT_REPLICATION:
		return (r->replication == DBD_REPLICATION_ERRANT || r->replication == DBD_REPLICATION_APPLIER_STOPPED ||
		        r->replication == DBD_REPLICATION_APPLIER_STUCK) &&
		       unfit(why, "%s", r->replication_text);
	case UNFIT_UNCONFIRMED:
		if (r->process == DBD_PROC_RUNNING && !rank_is_working(g, node))
			return unfit(why, "its server is not responding");
		return stall_is_unconfirmed(c, g, node) && unfit(why, "it does not confirm what the primary sends");
	case UNFIT_FILE:
		return r->missing_file[0] != '\0' && unfit(why, "%s", r->missing_file);
	case UNFIT_SLOT:
		return lacks_slot(g, node, why);
	case UNFIT_APPLY_DELAY:
		return r->apply_delay_s >= APPLY_DELAY_LIMIT_S && !rank_is_delayed(g, node) &&
		       unfit(why, "its apply delay is %u s", r->apply_delay_s);
	default:
		return false;
	}
}

void fitness_set_failed_verify(struct ctl *c, const char *group, node_set nodes)
{
	struct group *g = view_group(c, group);

	if (g != NULL)
		g->failed_verify = nodes;
}

const char *fitness_code(enum unfit_reason reason)
{
	static const char *const codes[] = {
#define X(name, code) code,
	        UNFIT_REASONS(X)
#undef X
	};

	return codes[reason];
}

unfit_set fitness_of(const struct ctl *c, const struct group *g, int node)
{
	unfit_set reasons = 0;

#ifdef FITNESS_BREAK_ALL /* the simulator's self-test must notice */
	return 0;
#endif
	if (node == g->rec.primary || g->rec.primary == NODE_NONE)
		return 0;
	for (enum unfit_reason reason = 0; reason < UNFIT_COUNT; reason++)
		if (has_reason(c, g, node, reason, NULL))
			reasons |= UNFIT_BIT(reason);
	return reasons;
}

char *fitness_explain(const struct ctl *c, const struct group *g, int node, unfit_set among, char *why)
{
	among &= fitness_of(c, g, node);
	why[0] = '\0';
	for (enum unfit_reason reason = 0; reason < UNFIT_COUNT; reason++)
		if ((among & UNFIT_BIT(reason)) != 0 && has_reason(c, g, node, reason, why))
			break;
	return why;
}

char *fitness_explain_primary(const struct ctl *c, const struct group *g, char *why)
{
	const struct defects *own = &g->inst[g->rec.primary].r.defects;

	why[0] = '\0';
	if (!is_port_closed(c, g, g->rec.primary, why) && own->count > 0)
		unfit(why, "%s", own->list[0].text);
	return why;
}

bool fitness_is_checked(const struct ctl *c, const struct group *g, int node)
{
	struct port_probes p = port_probes_of(c, g, node);

	return g->inst[node].r.is_inspected && (p.reached_by | p.missed_by) != 0;
}

bool fitness_is_busy(const struct group *g, int node)
{
	return g->inst[node].r.apply_delay_s >= BUSY_S;
}

static bool has_waited(const struct ctl *c, const struct group *g)
{
	return g->rec.state == STATE_CHECKPOINT && c->now_ms - g->since_ms >= (APPLY_DELAY_LIMIT_S + BUSY_S) * INT64_C(1000);
}

/* A replica copies logical slots only when it starts. */
bool fitness_awaits_slots(const struct ctl *c, const struct group *g, int node)
{
	return !g->inst[node].r.is_restart_pending && !has_waited(c, g);
}

/* By the end of this wait a replica that is stuck has become unfit. Paused replay resumes only with the promotion. */
bool fitness_delays_switchover(const struct ctl *c, const struct group *g)
{
	int target = g->rec.target;

	if (g->rec.state != STATE_CHECKPOINT || target == NODE_NONE || rank_is_emergency(c, g))
		return false;
	/* A stopping primary has no time to send that much. */
	if (stall_receive_lag_ms(c, g, target) > BEHIND_MS)
		return true;
	if (has_waited(c, g))
		return false;
	if (g->inst[target].r.probe_age_ms > SILENT_MS || lacks_slot(g, target, NULL))
		return true;
	/* The new primary's commits will wait for the other synchronous replicas. */
	for (int node = 0; node < c->node_count; node++)
		if ((g->rec.sync_set & node_bit(node)) != 0 && stall_receive_lag_ms(c, g, node) > BEHIND_MS)
			return true;
	return g->inst[target].r.apply_delay_s > 0 && g->inst[target].r.replication != DBD_REPLICATION_APPLIER_PAUSED;
}

/* The primary was unfit when it was promoted, and still is. */
static bool is_stopgap(const struct ctl *c, const struct group *g, int successor)
{
	int primary = g->rec.primary;
	int64_t receiving_ms = g->inst[successor].receiving_ms;

	/* Both may have had the defect. If it was repaired on both, the successor may be the first to notice. */
	if (g->rec.unfit_epoch != g->rec.epoch)
		return g->inst[primary].r.is_stopgap && c->now_ms - g->inst[successor].sound_ms > INSPECTION_MS;
	if (g->inst[primary].r.is_stopgap || (g->failed_verify & node_bit(primary)) != 0)
		return true;
	return is_port_closed(c, g, primary, NULL) && receiving_ms != 0 && c->now_ms - receiving_ms > PORT_PROBES_MS;
}

bool fitness_may_need_relief(const struct group *g)
{
	return g->rec.primary != NODE_NONE && (g->rec.unfit_epoch == g->rec.epoch || g->inst[g->rec.primary].r.is_stopgap);
}

bool fitness_can_relieve(const struct ctl *c, const struct group *g, int node)
{
	return is_stopgap(c, g, node) && g->inst[node].r.defects.count == 0 && fitness_is_checked(c, g, node);
}

node_set fitness_choose_sync(const struct ctl *c, const struct group *g, node_set able)
{
	node_set fit = 0;

	for (int node = 0; node < c->node_count; node++)
		if ((able & node_bit(node)) != 0 && (fitness_of(c, g, node) & ~UNFIT_BEHIND) == 0)
			fit |= node_bit(node);
	if (fit == 0 || node_set_count(fit) < g->rec.sync_count)
		return able;
	return fit;
}

const struct group *fitness_group(const struct ctl *c, size_t index)
{
	return &c->groups[index];
}
