/* A session's settings: PostgreSQL's names, answered by the session itself. What is set inside a transaction lasts as long as
 * PostgreSQL says: undone with what is rolled back, SET LOCAL undone in any case. */
#ifndef STORE_FRONTEND_SETTINGS_H
#define STORE_FRONTEND_SETTINGS_H

#include "core/base/str.h"
#include "store/frontend/pg/sqlstate.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SETTINGS_MAX 48
#define SETTING_SIZE 128

/* A transaction that does nothing is borne so long: it may keep others from writing. */
#define SETTINGS_IDLE_TX_MAX_MS 60000

/* The names that the front end itself asks for. */
#define SETTING_READ_CONSISTENCY  "mha.read_consistency" /* "linearizable" or "stale" */
#define SETTING_DIALECT           "mha.dialect"          /* "sqlite" or "postgresql" */
#define SETTING_PROTECT_TABLES    "mha.protect_tables"   /* the sqlite dialect cannot write the other one's tables */
#define SETTING_VERBATIM          "mha.verbatim"         /* the sqlite dialect rewrites nothing */
#define SETTING_READ_ONLY         "transaction_read_only"
#define SETTING_ISOLATION         "transaction_isolation"
#define SETTING_DEFAULT_ISOLATION "default_transaction_isolation"
#define SETTING_TIME_ZONE         "TimeZone"
#define SETTING_VALUE_TYPES       "mha_value_types" /* it is there: FORMAT_TAGGED is understood */
#define SETTING_UNCONFIRMED       "mha_unconfirmed" /* it is there: the login had no leader's answer */
#define SETTING_STATEMENT_TIMEOUT "statement_timeout"
#define SETTING_IDLE_TX_TIMEOUT   "idle_in_transaction_session_timeout"

struct settings_change {
	size_t index;
	bool is_local;
	char *old; /* value before it */
};

struct settings {
	char *values[SETTINGS_MAX];  /* NULL: the default */
	char *first[SETTINGS_MAX];   /* as the session began with them: what RESET goes back to */
	struct settings_change *log; /* of the transaction; at most two per setting and savepoint */
	size_t log_len, log_mark;    /* log_mark: where the last savepoint stands */
	bool has_read_committed;     /* the transaction has read outside a snapshot, so its level cannot be raised */
};

void settings_done(struct settings *s);

/* The values, without the log of the transaction. End *ret with settings_done. */
void settings_copy(struct settings *ret, const struct settings *s);

/* The client has been let in with what it asked for. */
void settings_begin(struct settings *s);

bool settings_is_known(const char *name);

/* What RESET goes back to, unless the session began with a value or has a default already. value must be valid. */
void settings_set_default(struct settings *s, const char *name, const char *value);

/* NULL when there is no setting of that name. */
const char *settings_get(const struct settings *s, const char *name);

/* A setting that is a time, in ms; 0: no limit. */
int64_t settings_get_ms(const struct settings *s, const char *name);

/* value NULL: back to what the session began with. *ret_reported: the client is to be told (ParameterStatus). Errors: 42704
 * unknown, 22023 a value that cannot be, 55P02 one that cannot be changed. */
int settings_set(struct settings *s, const char *name, const char *value, bool *ret_reported, struct sqlerr *e) MUST_USE;

/* The same inside a transaction, whose end may undo it; is_local: will. */
int settings_change(struct settings *s, const char *name, const char *value, bool is_local, bool *ret_reported,
                    struct sqlerr *e) MUST_USE;
void settings_reset_all(struct settings *s, struct buf *out); /* with a ParameterStatus for each that changes */

/* The transaction has ended; out gets a ParameterStatus for each value that goes back. */
void settings_end_tx(struct settings *s, bool is_committed, struct buf *out);

/* A savepoint: settings_mark returns what settings_undo takes. */
size_t settings_mark(struct settings *s);
void settings_undo(struct settings *s, size_t mark, struct buf *out);

/* The right spelling of a reported setting's name. */
const char *settings_name(const char *name);

/* ParameterStatus of everything that is reported. */
void settings_report(const struct settings *s, struct buf *out);

/* The rows of pg_settings, as objects with its columns' names. Returned. */
json_t *settings_describe(const struct settings *s);

/* Of DateStyle: "MDY", "DMY" or "YMD". */
const char *settings_date_order(const struct settings *s);

/* name, value, in order, until it returns false. For SHOW ALL. */
bool settings_at(const struct settings *s, size_t index, const char **ret_name, const char **ret_value);

/* The access mode of the current transaction; without one of its own, it has the session's default. */
bool settings_is_readonly(const struct settings *s);
void settings_set_readonly(struct settings *s, bool is_readonly);

/* The current transaction has asked for READ COMMITTED, or for READ UNCOMMITTED, which means the same. */
bool settings_is_read_committed(const struct settings *s);
void settings_set_isolation(struct settings *s, const char *level); /* a valid one, for this transaction */

/* A NoticeResponse, unless client_min_messages hides it. */
void settings_warn(const struct settings *s, const struct sqlerr *warning, struct buf *out);

#endif
