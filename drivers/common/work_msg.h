/* What the guard and its four workers say to each other over a socketpair: one struct work_msg per SOCK_SEQPACKET packet.
 * One worker answers probes, one runs verbs and chores, one does the upkeep, and one runs hooks if there are any. All are the
 * same program as the guard and can be killed at any moment. */
#ifndef DRIVERS_WORK_MSG_H
#define DRIVERS_WORK_MSG_H

#include "core/ipc/dbd_msg.h"
#include "drivers/common/observed.h"
#include "drivers/host/disk_activity.h"

#include <stdint.h>

#define WORK_ARGV_SIZE 2048
#define WORK_FD        3 /* the worker's end of the socketpair */

enum work_type {
	WORK_PROBE = 1, /* guard: look at the server; answered by WORK_PROBED */
	WORK_PROBED,
	WORK_VERB, /* guard: run order; answered by WORK_DONE within the verb's limit */
	WORK_DONE,
	WORK_RUN, /* worker: start the server with argv; answered by WORK_RAN */
	WORK_RAN,
	WORK_EPOCH, /* guard: store this epoch as seen; no answer */
	WORK_CHORE, /* guard, never during a verb: do `chore`; answered by WORK_CHORE_DONE */
	WORK_CHORE_DONE,
	WORK_UPKEEP, /* guard: touch the disk, answered by WORK_DISK_OK; knock, answered by WORK_DOOR_OK if somebody is at home;
	                then the driver's upkeep, answered by WORK_KEPT */
	WORK_DISK_OK,
	WORK_DOOR_OK,
	WORK_KEPT,
	WORK_HOOK, /* guard: run `hook` for seen_epoch; answered by WORK_HOOKED */
	WORK_HOOKED,
	WORK_HALT,  /* guard: the driver's halt; answered by WORK_HALTED */
	WORK_DRAIN, /* guard: sessions_drain, for order.drain_ms; answered by WORK_HALTED */
	WORK_HALTED,
	WORK_NOTE,    /* any worker, at any time: an event, in rc and order.text; no answer */
	WORK_COPIED,  /* worker, during a verb: the report's copied_bytes and copy_bytes; no answer */
	WORK_PROGRESS /* worker, during a rewind or rebuild: it has made progress; no answer */
};

enum work_chore : uint8_t {
	CHORE_REPAIR, /* the driver's repair */
	CHORE_CONFIG, /* apply the group's document; the answer has the report's fields of the source CONFIG */
	CHORE_PEERS,  /* order.peers may replicate from now on */
	CHORE_COUNT
};

enum hook_kind : uint8_t { HOOK_BEFORE_PROMOTE, HOOK_BEFORE_STOP, HOOK_ON_ROLE_CHANGE };

struct hook_call {
	enum hook_kind kind;
	enum dbd_role role, old_role;
};

/* The work of the server whose progress a probe observes. */
enum work_watch { WATCH_NOTHING, WATCH_REPLAY, WATCH_FLUSH };

struct work_msg {
	uint16_t type;
	uint16_t argv_len; /* bytes used of argv */
	uint32_t seq;      /* of the question, repeated in the answer */
	int32_t rc;
	int32_t server_pid;    /* guard's messages: the running server, 0: none */
	uint8_t is_committed;  /* DONE of a promote: the server was told to become writable */
	uint8_t needs_repair;  /* PROBED: the probe asks for the driver's repair */
	uint8_t is_overloaded; /* PROBE: the server is waiting for CPU time */
	uint8_t watch;         /* PROBE: enum work_watch. PROBED: the same if that work has advanced */
	uint8_t is_stopping;   /* PROBED: as in driver_ctx */
	uint8_t is_settled;    /* UPKEEP: no verb runs, and the server has the document of the report's config_version */
	enum work_chore chore; /* CHORE, CHORE_DONE */
	struct hook_call hook; /* HOOK */
	struct disk_devices devices; /* DISK_OK: those that are written to next */
	int64_t checked_ns;          /* DONE, KEPT: when the check of the report's `local` began; 0: there was none */
	uint64_t seen_epoch;
	uint64_t promoted_epoch;
	uint64_t sync_since;             /* DONE: set by the verb, 0: unchanged */
	struct observed_replica replica; /* DONE, PROBED: as in driver_ctx */
	char write_error[192];           /* KEPT: why no client can write on this primary */
	char set_aside[192];             /* KEPT: the set-aside data that a full disk holds */
	struct dbd_msg order;            /* VERB: the order; answers: text and report */
	char argv[WORK_ARGV_SIZE];       /* each argument ends with NUL */
};

#endif
