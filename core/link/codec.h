/* Frames between control processes as JSON: {"t":"hb"|"reply"|"order"|"release", ...}. Names on the wire, indices inside. */
#ifndef RUN_CODEC_H
#define RUN_CODEC_H

#include "core/base/err.h"
#include "core/config/config.h"
#include "core/control/model/report.h"

#include <jansson.h>
#include <stddef.h>

enum frame_type { FRAME_HEARTBEAT, FRAME_REPLY, FRAME_ORDER, FRAME_RELEASE };

#define NOTE_SIZE 256

/* `name` is a state of store/raft/raft_status.h, or "starting", "down" or "unresponsive". */
struct store_state {
	char name[16];
	char detail[NOTE_SIZE];
	bool is_voting;    /* the process answers, is caught up and is a Raft voter */
	char blocker[160]; /* the session that blocks its writers, or ""; not sent, since only the leader has one */
	bool is_full;      /* the database is at or near its size limit; not sent either */
};

/* A heartbeat and what its sender says about itself as a store member. */
struct hb_extra {
	char cluster_uuid[48]; /* "" not a member yet */
	char raft_id[24];
	char raft_address[64];
	char profile[16];
	char release[24];                    /* of mha4rdb; "": an old peer (core/node/old_peers.h) */
	uint64_t schema;                     /* newest version of the store's schema that its build knows; 0: it does not say */
	uint64_t schema_store;               /* that the store has, as far as it knows; 0: not known */
	uint64_t disk_free_mb, disk_percent; /* free, where its store lies; both 0: not known */
	uint64_t note;                       /* number of the event that it tells of, 0: none (notes.c) */
	bool is_note_bad;
	char note_text[NOTE_SIZE];
	char note_group[NAME_SIZE]; /* "": none */
	size_t subscriber_count;
	const struct subscriber *subscribers; /* borrowed; when decoded they stand in the heartbeat */
	struct store_state store;
	uint64_t catalog_applied;         /* 1 + the number of the catalog that it has carried out; 0: none */
	char catalog_conflict[NOTE_SIZE]; /* where its files disagree with the catalog */
	uint64_t clock_s;                 /* its wall clock; 0: it does not say */
	bool has_api_listen;              /* in its node.yaml, which DOWNGRADE_RELEASE would refuse */
	bool lacks_watchdog;              /* it is required, and cannot be used */
	struct finding_list findings;     /* about the node */
	uint64_t safeguards;              /* a set of enum safeguard */
	const struct vip_reports *vips;   /* like the subscribers; NULL: none */
};

struct frame {
	enum frame_type type;
	union {
		struct {
			struct heartbeat heartbeat; /* its lists are owned */
			struct hb_extra extra;
		};
		struct lease_reply reply;
		struct order order;
		struct {
			char resource[LEASE_RESOURCE_SIZE];
			uint64_t value;
		} release;
	};
};
void frame_done(struct frame *f);
void heartbeat_done(struct heartbeat *hb); /* of a frame */

/* Each returns a text to be freed with free(). */
char *codec_heartbeat(const struct config *c, const struct heartbeat *hb, const struct hb_extra *x);
char *codec_reply(const struct config *c, const struct lease_reply *r);
char *codec_order(const struct config *c, const struct order *o);
char *codec_release(const char *resource, uint64_t value);
char *codec_frame(const struct config *c, const struct frame *f); /* any of them */

/* Decode what `peer` sent; every field is checked, the sender is the link's peer whatever the text says. ERR_PROTOCOL names the
 * field, and leaves nothing to free. */
int codec_read(const struct config *c, const char *peer, const json_t *o, struct frame *ret, struct err *e) MUST_USE;
/* A faster way to decode frames as this release writes them; json[len] must be NUL. If it returns false, there is nothing
 * to free, and the frame may still be valid: parse it and call codec_read(). */
bool codec_scan(const struct config *c, const char *peer, const char *json, size_t len, struct frame *ret) MUST_USE;
/* What codec_read makes of codec_heartbeat(c, hb, x), without the way through a text: several times a second a node says this
 * to itself, of hundreds of groups. */
void codec_copy(const struct heartbeat *hb, const struct hb_extra *x, struct frame *ret);

/* Index of a node's name in the configuration, NODE_NONE. */
int codec_node(const struct config *c, const char *name);
/* "n1,n2"; buf of size bytes. Returns buf. */
char *codec_set_format(const struct config *c, node_set s, char *buf, size_t size);
/* False when a name is unknown: a set that lost a member would mean another majority, so such a set must not be used. */
bool codec_set_parse(const struct config *c, const char *names, node_set *ret) MUST_USE;

#endif
