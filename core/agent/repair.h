/* When a replica is rewound or copied. Silence only raises the question: the evidence is a diagnosis of mha-dbd, or a server
 * that does not start on its data. */
#ifndef AGENT_REPAIR_H
#define AGENT_REPAIR_H

#include "core/base/err.h"
#include "core/ipc/dbd_msg.h"

/* How a replica is brought back; each step is tried when the one before did not do. */
enum rejoin { REJOIN_FOLLOW, REJOIN_REWIND, REJOIN_REBUILD };

/* What has happened since the replica last streamed from this primary. All zero: nothing. */
struct repair {
	int64_t receiving_since_ms; /* 0: it does not stream */
	int64_t silent_since_ms;    /* 0: it streams, or need not */
	uint64_t position;          /* when the silence began */
	uint32_t diagnosis_seq;     /* the question whose answer still counts; 0: none */
	unsigned diagnoses;         /* without evidence, in this silence */
	unsigned failed_follows;    /* in a row */
	unsigned early_exits;       /* in a row */
	int64_t followed_ms;
	unsigned copies;
	bool is_rewound; /* since the last copy */
};

/* Call with every report. */
void repair_observe(struct repair *r, const struct dbd_report *report, int64_t now_ms);

/* The silence so far says nothing, and neither does a diagnosis that is in progress. */
void repair_end_silence(struct repair *r);

/* For a replica that is set to stream from an upstream that is up. The caller sends DBD_DIAGNOSE and sets diagnosis_seq. */
bool repair_wants_diagnosis(struct repair *r, const struct dbd_report *report, int64_t now_ms);

/* These return what to do next. */
enum rejoin repair_take_diagnosis(struct repair *r, int rc, int64_t now_ms);
enum rejoin repair_take_failed_follow(struct repair *r, int rc, bool is_running);
enum rejoin repair_take_exit(struct repair *r, const struct dbd_report *report, int64_t now_ms);

/* A running server that repeatedly fails to take a new upstream is restarted. */
bool repair_wants_restart(const struct repair *r);

/* A verb has succeeded. */
void repair_take_success(struct repair *r, enum dbd_msg_type verb, int64_t now_ms);

#endif
