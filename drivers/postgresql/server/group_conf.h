/* The group's configuration document in the PostgreSQL driver: what of it counts here, what it may not touch, whether the
 * server would take it. The control process leaves it in <state_dir>/config/GROUP, one line per entry (core/jobs/group_doc.h).
 */
#ifndef DRIVERS_POSTGRESQL_SERVER_GROUP_CONF_H
#define DRIVERS_POSTGRESQL_SERVER_GROUP_CONF_H

#include "core/base/str.h"
#include "drivers/pgbase/server/state.h"

/* Why a setting cannot be set by the document, with the way out; NULL: it can. Borrowed, static. */
const char *group_conf_refusal(const struct driver_ctx *ctx, const char *name);

/* Write PG_GROUP_CONF for a role; *ret_mark (64 bytes; may be NULL): what the server says for mha.config once it is in force.
 */
int group_conf_write(struct driver_ctx *ctx, bool is_primary, char *ret_mark, struct err *e) MUST_USE;

/* Access rules of the document for this instance. Without a document: none. */
int group_conf_hba(const struct driver_ctx *ctx, struct buf *out, struct err *e) MUST_USE;

/* Does this node apply changes late, by text? */
bool group_conf_is_delayed(const struct driver_ctx *ctx, const char *text);

/* A permanent slot of the group's document: a line "all slot ...". */
struct pg_slot {
	char name[PG_SLOT_SIZE];
	bool is_logical;
	char plugin[PG_SLOT_SIZE], database[PG_SLOT_SIZE]; /* logical ones only, like epoch: the one it belongs to */
	uint64_t epoch;
};
struct pg_slots {
	unsigned count;
	struct pg_slot slot[PG_SLOTS_MAX];
};

/* Those in text; ret holds PG_SLOTS_MAX. Returns how many. */
unsigned pg_slots_parse(const char *text, struct pg_slot *ret);
const struct pg_slot *pg_slots_find(const struct pg_slots *s, const char *name);
/* The logical slots of text, a document. */
void pg_logical_want(const char *text, struct pg_slots *ret);

#endif
