/* The shadow: an in-memory SQLite connection with the schema of one database and none of its rows. Every statement is prepared
 * here before dqlite sees it: syntax errors with their position, parameters, columns and their types, read-only or not, what it
 * touches. Statements about the session itself (version(), EXPLAIN) and about PostgreSQL's catalogue run here altogether. */
#ifndef STORE_FRONTEND_SHADOW_H
#define STORE_FRONTEND_SHADOW_H

#include "core/base/err.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/shadow/needs.h"
#include "store/shim/column.h"

#include <jansson.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct shadow;

/* A column of a result; name is returned memory. */
struct shadow_column {
	char *name;
	char short_name[COLUMN_SHORT_SIZE]; /* as dqlite tells it */
	uint32_t oid;
	bool is_canonical; /* declared with one of PostgreSQL's names */
	bool has_modifier;
	int32_t modifier;   /* PostgreSQL's atttypmod */
	bool is_expression; /* has no declared type: oid is that of text */
	unsigned param;     /* n: it shows ?n as it came */
};

/* The values of its session that a statement reads or changes (counters.h). */
enum shadow_use { USES_LAST_ID = 1, USES_CHANGES = 2, USES_TOTAL_CHANGES = 4, USES_SEQUENCE = 8, USES_NEXTVAL = 16 };

/* Where the rows of an INSERT get the key that SQLite can generate. */
enum shadow_key { KEY_NONE, KEY_GIVEN, KEY_GENERATED, KEY_UNKNOWN };

/* SLOT_HELD: it runs in a transaction, which holds the writer's slot from then on. SLOT_NOWAIT: and it does not wait for it. */
enum shadow_slot { SLOT_ANY, SLOT_HELD, SLOT_NOWAIT };

struct shadow_info {
	size_t size;   /* bytes of the text that this statement took, its ';' included */
	bool is_empty; /* only white space and comments */
	bool is_readonly;
	bool is_ddl;    /* changes the schema, or could */
	bool is_alone;  /* may not share a transaction: DDL, PRAGMA, VACUUM */
	bool is_local;  /* runs on the shadow, not on dqlite */
	bool is_secret; /* touches a table whose name begins with secret_: for the control process only */
	char *tables;   /* that it writes, triggers and foreign keys included (store/dq/names.h); returned memory, NULL: none */
	bool has_effects; /* of what is local: it locks, signals, notifies or changes a setting */
	bool fires_triggers;
	bool deletes_history; /* it turns one off, or lowers its limit */
	bool revisits_table; /* of a DELETE: the action of a foreign key leads back to its table */
	unsigned uses;       /* enum shadow_use */
	enum shadow_key key;
	enum shadow_slot slot;
	char *plain_sql; /* the DELETE that runs as a read and a call of mha_delete; returned memory, NULL: none */
	char *advice;   /* if it copies a table, and that exceeds a limit; the same */
	struct needs needs;
	json_t *grant; /* of GRANT and REVOKE on tables (ddl/grant_plan.h); NULL: it is neither */
	unsigned param_count;
	struct shadow_column *columns;
	size_t column_count;
	uint64_t epoch;  /* of the schema it was prepared against */
	uint32_t schema; /* its version in the store (schema_check.h) */
};
void shadow_info_done(struct shadow_info *info);

/* database is borrowed for the shadow's life. Empty at first: it needs a load. */
struct shadow *shadow_new(const char *database);
void shadow_free(struct shadow *sh);

/* For shadow_run() in another thread, of statements that sh has prepared. It shares nothing. NULL: out of memory. */
struct shadow *shadow_copy(struct shadow *sh);

uint64_t shadow_epoch(const struct shadow *sh); /* changes with every load */
uint32_t shadow_version(const struct shadow *sh);
uint64_t shadow_identity(const struct shadow *sh); /* equal for two shadows of one database that have the same schema */
const char *shadow_database(const struct shadow *sh);

/* Exchange the schemas of two shadows of one database, with their catalogs. It counts as a load of sh. */
void shadow_swap(struct shadow *sh, struct shadow *other);

/* If `from` has the same schema and a catalog that is more up to date, sh gets that one, and `from` the other. */
void shadow_take_catalog(struct shadow *sh, struct shadow *from);

/* Describe the first statement of sql[len] (SQLite's syntax). Errors carry SQLSTATE and, where SQLite tells it, the position in
 * sql. */
int shadow_prepare(struct shadow *sh, const char *sql, size_t len, struct shadow_info *ret, struct sqlerr *e) MUST_USE;

/* The type of a table's column. 1: found; 0: it has no such column; -1: it is no table (a view, a common table expression). */
int shadow_column(struct shadow *sh, const char *table, const char *column, uint32_t *ret_oid);

/* A call of one of the pg_advisory functions. */
#define SHADOW_LOCK_KEY_SIZE 32
struct shadow_lock {
	enum { SHADOW_LOCK, SHADOW_UNLOCK, SHADOW_UNLOCK_ALL } action;
	bool is_shared, is_transactional, is_try;
	char key[SHADOW_LOCK_KEY_SIZE];
};

/* The members of a session's facts, besides client_addr, client_port, server_addr and server_port. Each may be missing. */
#define SHADOW_COUNTERS       "counters"       /* sqlite_sequence, by table */
#define SHADOW_SIZES          "sizes"          /* in bytes, by table and index */
#define SHADOW_DATABASE_SIZES "database_sizes" /* the same by database */
#define SHADOW_OWN_RIGHTS     "own_rights"     /* enum shadow_right, by database */
#define SHADOW_RIGHTS         "rights"         /* the same for each role */
enum shadow_right { SHADOW_NONE, SHADOW_READ, SHADOW_WRITE, SHADOW_ADMIN, SHADOW_NOBODY };

/* What a statement that runs here can know of its session, and change. Everything is borrowed for the run. */
struct shadow_session {
	const char *user;
	int32_t pid;
	struct settings *settings; /* set_config() sets them */
	const json_t *cursors;     /* the rows of pg_cursors; NULL: none */
	const json_t *sessions;    /* the rows of pg_stat_activity; NULL: none */
	json_t *facts;             /* see above; NULL: none */
	/* An error ends the run. All NULL: the statement may not signal, lock or notify. */
	int (*signal)(void *arg, int64_t pid, bool terminates, bool *ret, struct sqlerr *e);
	int (*lock)(void *arg, const struct shadow_lock *call, bool *ret, struct sqlerr *e);
	int (*notify)(void *arg, const char *channel, const char *payload, struct sqlerr *e);
	void *arg;
	struct sqlerr error; /* of those three */
	bool has_reported;   /* out: one of those that the client is told of (settings_report) was set */
	bool is_over_budget; /* out */
};

struct shadow_call {
	const char *sql;
	size_t len;
	const struct dq_value *params;
	size_t param_count;
	struct shadow_session *session;  /* NULL: its functions are NULL */
	int budget_ms;                   /* of CPU time; 0: as much as the event loop can spare */
	const atomic_bool *is_abandoned; /* may be NULL */
};

/* Run a statement that is_local; row_cb gets each row (its strings are borrowed for the call) and stops the run by an error of
 * its own. It blocks, and fails with 57014 beyond its budget. */
typedef int (*shadow_row_cb)(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e);
int shadow_run(struct shadow *sh, const struct shadow_call *call, shadow_row_cb row_cb, void *arg, struct sqlerr *e) MUST_USE;

/* Who may log in, for pg_roles and its like; the names are copied. Until it is called there is the owner "mha" alone. Call it
 * whenever roles change; it lasts over loads of the schema. */
struct shadow_role {
	const char *name;
	bool is_admin;
	int64_t id;
};
void shadow_set_roles(struct shadow *sh, const struct shadow_role *roles, size_t count);

/* A new schema in the making: add the rows of sqlite_master in their order, then put it in the place of the old one. What
 * cannot be made again (a module that is not here) is left out: statements about it will say that it does not exist. */
struct shadow_load;
struct shadow_load *shadow_load_new(void);
struct shadow_load *shadow_load_copy(const struct shadow *sh); /* complete, with the schema of sh */
/* A load of only the rows after *ret_last_rowid. They must come from the history that sh shows. */
struct shadow_load *shadow_load_new_additions(const struct shadow *sh, int64_t *ret_last_rowid);
bool shadow_load_is_enough(const struct shadow_load *l, const struct shadow *sh); /* false: load all rows instead */
void shadow_load_set_version(struct shadow_load *l, uint32_t version);
void shadow_load_add_row(struct shadow_load *l, int64_t rowid, const char *name,
                         const char *sql);                         /* rowid: numbers the object */
/* Takes l, and returns a load that does not depend on the rows of sh. l must be enough for sh. */
struct shadow_load *shadow_load_complete(struct shadow_load *l, const struct shadow *sh);
/* Takes l, unless it returns false: then the thread's budget is spent (budget.h), and sh is as it was. */
bool shadow_load_finish(struct shadow_load *l, struct shadow *sh);
void shadow_load_free(struct shadow_load *l);

#endif
