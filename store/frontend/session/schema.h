/* Keeping the shadow in step with the store's schema. */
#ifndef STORE_FRONTEND_SCHEMA_H
#define STORE_FRONTEND_SCHEMA_H

#include "store/frontend/pg/sqlstate.h"

#include <stdbool.h>
#include <stdint.h>

struct session;
struct statement;

struct schema_view {
	uint32_t snapshot;   /* the schema version of the transaction's snapshot; SCHEMA_ANY: not known */
	unsigned tries;      /* how often the current statement has been outdated */
	bool is_outdated;    /* it has just failed for that reason: prepare it again, which clears this */
	bool needs_leader;   /* with is_outdated: this node's copy is not where it runs */
	bool had_only_names; /* every word that it has in double quotes was a name in the earlier schema */
};

/* The shadow of the session's database shows what this session would see, as far as this node has heard. */
bool schema_is_current(const struct session *s);

/* Load it from the store (through the session's own transaction when it has one). cb comes once; an error leaves the shadow as
 * it was. If objects have only been created since the last load, only those are read. */
void schema_load(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e));

/* For a load that a worker thread is finishing. Dropped, it has no callback; canceled, it fails now. False: there is none. */
void schema_drop_load(struct session *s);
bool schema_cancel_load(struct session *s);

/* The session's transaction has committed, so the schema that the shadow shows for it will last. */
void schema_commit(struct session *s);

/* The transaction has ended or has gone back to a savepoint: what the shadow shows for it is no longer the session's. */
void schema_disown(struct session *s);

/* This node may hear of a change a moment after others have seen it. */
bool schema_may_lag(const struct session *s);

/* The session's reads run on a snapshot whose schema is not the shadow's. */
bool schema_is_past(const struct session *s);

/* Make db->past show that schema. cb comes once, immediately if it already does. */
void schema_load_past(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e));

/* st has met another schema than it was translated for. False: that has happened too often. */
bool schema_retry(struct session *s, const struct statement *st);
void schema_end_statement(struct session *s);

#endif
