/* Scripted scenarios. Each sets up one situation in a cluster without random faults, and waits for conditions, so it keeps its
 * meaning when the controller changes. The seed only varies latencies and clocks. All invariants are checked throughout. */
#ifndef SIM_SCRIPTS_H
#define SIM_SCRIPTS_H

#include "tests/sim/world.h"

/* The cluster has one synchronous group. It is healthy when play() begins, and n1 is its primary. */
struct script {
	const char *name;
	void (*play)(struct world *w);
	int node_count;
	enum watchdog_mode watchdog;
	bool is_relaxed;         /* that timing profile, which a watchdog implies */
	bool has_backups;        /* and the first one has been checked */
	bool is_before_creation; /* play() begins at once instead, while the group has no database */
	bool is_known_fault;     /* it violates an invariant, so it is played only by its name */
};

/* Ends with an entry without a name. */
extern const struct script scripts[];

/* Plays the script, ends its faults and requires the cluster to recover. The result is in w->violation. */
void script_run(struct world *w, const struct script *script, uint64_t seed);

#endif
