/* What nodes tell each other: heartbeats (with reports of their instances) and orders. Plain data; the run layer turns it to
 * JSON and back. */
#ifndef CONTROL_REPORT_H
#define CONTROL_REPORT_H

#include "core/base/server_report.h"
#include "core/control/model/disturbance.h"
#include "core/control/model/names.h"
#include "core/control/model/quorum_lease.h"
#include "core/control/model/vip_report.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* With these faults the reported position says nothing about the instance's data. */
static inline bool fault_voids_position(enum dbd_fault fault)
{
	return fault == DBD_FAULT_INCOMPLETE || fault == DBD_FAULT_NO_POSITION || fault == DBD_FAULT_RESET;
}

/* A point in a group's history. Along one history neither part ever decreases. */
struct log_position {
	uint32_t timeline;
	uint64_t position; /* 0: unknown */
};

static inline bool log_position_reaches(struct log_position have, struct log_position goal)
{
	return have.timeline >= goal.timeline && have.position >= goal.position;
}

/* A standby as its primary sees it. */
struct standby_report {
	int node; /* index */
	bool is_streaming;
	uint64_t flushed;
};

/* A running server that has answered no probe for so long does not work. A single one may fail on a busy host. */
#define STUCK_PROBE_MS 3000
#define LATE_PROBE_MS  1500

/* mha-dbd writes to the data directory's disk every 2 s. Below STUCK_PROBE_MS, so that a stall shows before its effect. */
#define DISK_WRITE_MS 2000
#define DISK_STALL_MS 2700
#define DISK_WAIT_MS  (DISK_STALL_MS - DISK_WRITE_MS) /* a write that takes longer has stalled */

/* One instance as its node sees it now: the report of its mha-dbd, and what the agent adds. */
struct instance_report {
	SERVER_REPORT;
	char group[NAME_SIZE];
	uint16_t port;        /* on which the server listens */
	bool is_leased;       /* its node holds the group's lease for `lease_epoch` */
	bool is_checkpointed; /* the checkpoint of step `step` is done */
	int upstream;         /* node it is set to receive from, or NODE_NONE */
	uint64_t lease_epoch;
	uint64_t detach_epoch; /* epoch of the order under which it detached */
	uint64_t step;         /* of the last order it took */
	uint64_t generation;   /* same */
	uint64_t answers;      /* same: the heartbeat of its node that the order answered */
	node_set sync_members; /* as in force in the server */
	int sync_count;        /* same: commits wait for so many of them */
	int standby_count;
	struct standby_report standbys[MAX_NODES];
	char verb[16];   /* in progress, "" none */
	char error[192]; /* "" none */

	bool is_rejoining;     /* a rewind or reinitialization has begun, and it does not stream yet */
	bool was_disk_stalled; /* disk_age_ms exceeded DISK_STALL_MS in the last seconds */
	bool was_paused;       /* in the last seconds its host was paused or isolated, or this primary could not send its log */

	uint64_t tenure; /* of the lease that a suspended primary holds again; 0: it holds none */

	node_set ports_reached, ports_missed; /* the group's other servers, as this node's probes find their ports */

	bool is_readable;         /* a read-only replica with the group's history */
	bool is_read_port_closed; /* mha-vipd keeps clients from it as a replica; not sent to other nodes */
	uint64_t read_lease;      /* the value under which it holds the read-only VIPs; 0: it does not */
};

/* What survives a power loss. */
static inline struct log_position report_durable(const struct instance_report *r)
{
	return (struct log_position){r->durable_timeline, r->durable_position};
}

/* False if the replica's applier has stopped, is stuck or was paused: its position then says nothing about its lag. */
static inline bool health_is_applying(const struct instance_report *r)
{
	return r->replication != DBD_REPLICATION_APPLIER_STOPPED && r->replication != DBD_REPLICATION_APPLIER_STUCK &&
	       r->replication != DBD_REPLICATION_APPLIER_PAUSED;
}

/* One lease request of a heartbeat. */
#define MAX_ASKS (2 * MAX_GROUPS + 1)
struct lease_ask {
	char resource[LEASE_RESOURCE_SIZE];
	uint64_t value;
	bool is_for_all; /* who has no vote is asked too: FAILSAFE_ON */
};

/* A program that is told before a switchover stops writes, and waited for. */
#define MAX_SUBSCRIBERS 16 /* of one node */
struct subscriber {
	char name[NAME_SIZE];
	uint64_t acked; /* the newest event that it has acknowledged */
};

/* A boot of another node that the sender of a heartbeat has heard (core/agent/boots.h). */
#define BOOTS_PER_NODE 3
#define MAX_SIGHTINGS  (MAX_NODES * BOOTS_PER_NODE)
struct sighting {
	int node;
	int age_ms;
	uint64_t boot;
};

/* Sent to every node each heartbeat interval, and at once when something happened. */
struct heartbeat {
	int node;                /* sender */
	uint64_t number;         /* grows by one for each heartbeat of this run of the process */
	uint64_t incarnation;    /* random, of this run of the process */
	uint64_t boot;           /* of the sender's host */
	struct voter_set voters; /* newest known */
	bool is_arbiter;
	bool is_leaving;     /* it is told to stop: hand its primaries over */
	bool is_stopping;    /* an orderly stop: do not count on this node */
	uint64_t generation; /* of the controller this node is, 0: it is not one */
	size_t ask_count, report_count, subscriber_count;
	struct lease_ask *asks; /* borrowed or owned by whoever made the heartbeat */
	struct instance_report *reports;
	struct subscriber *subscribers; /* same; connected to this node's store */
	size_t sighting_count;
	struct sighting sightings[MAX_SIGHTINGS];
	struct vip_reports *vips; /* borrowed or owned like the lists; NULL: not reported, because it has just started */
	bool is_store_voting, is_store_diverged, lacks_watchdog;
	bool is_store_cut_off;          /* it works, but hears no leader or is behind */
	bool can_relay;                 /* always true; only 0.5.0 reads it, and relays nothing through a node without it */
	bool is_disturbed;              /* it was paused or heard no majority a moment ago */
	bool is_relayed;                /* it has come through another node; not sent */
	struct disturbance disturbance; /* for the sender's own controller; not sent to other nodes */
	int32_t unheard_ms[MAX_NODES];  /* the same: each node's silence, counted only while the sender has heard a majority */
};

/* The nodes that the sender had heard directly within this time. All if it names none: it has just started. */
static inline node_set heartbeat_hears(const struct heartbeat *hb, int64_t within_ms)
{
	node_set heard = hb->sighting_count > 0 ? node_bit(hb->node) : (node_set)~0U;

	for (size_t i = 0; i < hb->sighting_count; i++)
		if (hb->sightings[i].age_ms <= within_ms)
			heard |= node_bit(hb->sightings[i].node);
	return heard;
}

/* The answer to one ask, sent back to the asker only. */
struct lease_reply {
	int voter;       /* sender */
	uint64_t number; /* of the heartbeat */
	char resource[LEASE_RESOURCE_SIZE];
	uint64_t value;
	enum lease_answer answer;
	int64_t busy_ms;
	struct voter_set voters;
};

/* A switchover's clean stop becomes an immediate one after so long without progress: clients wait, and a server that has
 * written and sent everything may still wait for its archiver. */
#define FAST_STOP_MS 5000

enum order_role {
	ORDER_HOLD,    /* change nothing (paused, or nothing known); is_bring_up: but start a replica that nobody has stopped */
	ORDER_PRIMARY, /* be the primary of `epoch`: create if told, start, promote, hold the lease, serve the VIPs */
	ORDER_REPLICA, /* follow `primary` */
	ORDER_DETACH,  /* receive from nobody, report the final position; is_bring_up: start a stopped server first */
	ORDER_STOP     /* stop the server, then give up the lease: is_fast says how */
};

/* What a primary may do while the store has no quorum, so that nobody can take its place (ADR 0016). */
enum failsafe {
	FAILSAFE_RETIRED, /* "majority", which a leader of 0.5.0 may send; counts as FAILSAFE_ON */
	FAILSAFE_ON,      /* go on only while every member grants its lease */
	FAILSAFE_OFF,     /* end with its lease */
	FAILSAFE_COUNT,
	FAILSAFE_DEFAULT = FAILSAFE_ON
};
const char *failsafe_name(enum failsafe f);
enum failsafe failsafe_parse(const char *name); /* FAILSAFE_COUNT: there is none */

/* The data with which the first primary of a history begins. The numbers are stored and sent. */
enum data_source {
	SOURCE_ANY,      /* stored by an earlier release: the node decides */
	SOURCE_EMPTY,    /* a new database */
	SOURCE_EXISTING, /* the database in its data directory */
	SOURCE_STAGED    /* the installed copy that has the group's history id */
};

/* What a node's instance shall be. The same order may come many times: it is a state, not a step. */
struct order {
	char group[NAME_SIZE];
	uint64_t generation; /* of the controller that gives it */
	uint64_t epoch;
	uint64_t answers; /* number of the receiver's heartbeat that it answers */
	uint64_t answers_incarnation;
	uint64_t step;     /* of the group's state machine; reports name it */
	uint32_t timeline; /* PRIMARY: begun by a promotion, and by no other. 0: any */
	enum order_role role;
	bool is_bring_up;   /* PRIMARY: start and promote it if it is not up; else only keep it, a server that has ended stays
	                       down */
	bool is_rejoin;     /* REPLICA: the primary is up: rewind or rebuild if that is what it takes */
	bool is_create;     /* PRIMARY: the first primary: create or adopt the data directory if needed */
	bool is_checkpoint; /* PRIMARY: run a checkpoint for this step (switchover) */
	bool is_fast;       /* STOP: clean shutdown, for FAST_STOP_MS; else immediate */
	bool is_held;       /* PRIMARY: do not promote yet */
	bool is_return;     /* PRIMARY: it takes the role back from a successor that did not come up */
	bool is_optional;   /* PRIMARY: a planned switchover, whose previous primary could return */
	bool is_failover;   /* PRIMARY: it is being promoted, and may lack commits that did not wait for a replica */
	bool is_lossy;      /* PRIMARY: it is being promoted, and may lack any recent commit */
	bool may_suspend;   /* PRIMARY: this controller would resume it */
	uint64_t resume;    /* PRIMARY: a suspended server continues if its lease still has this tenure; 0: no */
	uint32_t drain_ms;  /* STOP, with is_fast: open transactions get this long to finish, and keep their VIPs */
	node_set successor; /* STOP, with is_fast: the one replica that must receive everything; 0: all */
	bool is_halt;       /* STOP, with is_fast: the whole group stops, so a clean shutdown may take its time */
	bool is_install;    /* STOP: then install `copy`; is_bring_up: and start it fenced */
	uint64_t copy;      /* the last staged copy that the group has tried; 0: none */
	enum data_source source; /* of the group's history */
	enum failsafe failsafe;
	struct log_position floor; /* PRIMARY: promote only a server that has reached this position */
	int primary;               /* REPLICA: node to follow; NODE_NONE: start without upstream */
	node_set follow;           /* REPLICA: the one replica to receive from instead; 0: the primary itself */
	node_set sync_members;     /* PRIMARY: the standbys commits wait for */
	bool is_reinit;            /* REPLICA, with is_rejoin: the operator wants a fresh copy; once for as long as it comes */
	bool is_requested;         /* with is_reinit: it is known to be an operator's wish, and not a repair */
	int sync_count;            /* PRIMARY: for so many of them */
	bool is_readable;          /* admit clients while the server is a read-only replica; PRIMARY: it may have */
	uint64_t read_lease;       /* hold read_vips under this lease value; 0: do not */
	struct read_vips read_vips;
	uint64_t history, replaced_history; /* as in the group's record */
	uint64_t keep_epoch;                /* same */
	uint64_t lossless_from;             /* the primary has each commit acknowledged since this epoch; 0: unknown */
	char system_id[NAME_SIZE];          /* "" while the group has none */
	int vip_count;
	char vips[MAX_VIPS][48]; /* addresses that go with the primary */
};

#endif
