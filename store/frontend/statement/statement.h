/* One SQL statement: what kind it is, and what has to be known to run it. */
#ifndef STORE_FRONTEND_STATEMENT_H
#define STORE_FRONTEND_STATEMENT_H

#include "core/sql/token.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/shadow/shadow.h"
#include "store/frontend/value/zone.h"

#include <stdbool.h>
#include <stddef.h>

enum statement_kind {
	STATEMENT_EMPTY,
	STATEMENT_SQL, /* SQLite's: by way of the shadow */
	/* the session answers the rest itself */
	STATEMENT_BEGIN,
	STATEMENT_COMMIT,
	STATEMENT_ROLLBACK,
	STATEMENT_SAVEPOINT,
	STATEMENT_RELEASE,
	STATEMENT_ROLLBACK_TO,
	STATEMENT_SET,
	STATEMENT_SHOW,
	STATEMENT_RESET,
	STATEMENT_DISCARD,
	STATEMENT_DEALLOCATE,
	STATEMENT_LISTEN,
	STATEMENT_UNLISTEN,
	STATEMENT_NOTIFY,
	STATEMENT_CALL,
	STATEMENT_ROLE,          /* CREATE, ALTER, DROP ROLE; GRANT, REVOKE */
	STATEMENT_ALTER_SETTING, /* ALTER DATABASE; ALTER ROLE with SET or RESET */
	/* and these have another one inside: command.h */
	STATEMENT_COPY,
	STATEMENT_DECLARE,
	STATEMENT_FETCH,
	STATEMENT_MOVE,
	STATEMENT_CLOSE,
	STATEMENT_PREPARE,
	STATEMENT_EXECUTE
};

struct statement {
	enum statement_kind kind;
	char *sql;               /* the text of this statement alone, without its ';' */
	size_t size;             /* bytes it took of the text it stood in, the ';' included */
	size_t start;            /* of them, what stands before its first word */
	char tag[32];            /* "INSERT 0", "SELECT", "CREATE TABLE": numbers are added where the protocol wants them */
	struct shadow_info info; /* of STATEMENT_SQL */
	bool has_quoted_strings; /* in double quotes (quoted_names.h) */
	bool hides_rows;         /* they are only counted */
	bool has_history;        /* it can write a table that has one (store/shim/history.h) */
	struct statement_typing *typing; /* of a translated one (translated.h); NULL: it has SQLite's meaning */
	uint32_t *canonical_oids;    /* else the declared type that each parameter meets (canonical.h); NULL: none has one */
	struct statement_kept *kept; /* NULL: what this points to is its own; else it is shared, and not to be changed */
	uint32_t *param_oids; /* info.param_count types that the statement itself tells (infer.h); NULL: it has no parameters */
};

/* What the meaning of a statement depends on besides the schema. Everything is borrowed. */
struct statement_context {
	bool is_postgresql;         /* mha.dialect */
	char zone[ZONE_NAME_SIZE];  /* for zone_find(); the sqlite dialect is always in UTC */
	const uint32_t *param_oids; /* as the client declared them; 0: not declared */
	unsigned param_count;
	bool is_verbatim;     /* mha.verbatim, in the sqlite dialect */
	bool protects_tables; /* mha.protect_tables */
	bool is_copy;         /* it may give values to an identity column */
};

/* Kind of the first statement of sql[len] by its first words alone. */
enum statement_kind statement_kind_of(const char *sql, size_t len);

/* The bytes up to the end of that statement, its ';' included. */
size_t statement_size(const char *sql, size_t len);

/* Read the first statement of sql[len] (already rewritten for SQLite). *ret is returned: end it with statement_done. It fails
 * if the caller's budget is spent. */
int statement_read_in(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len, struct statement *ret,
                      struct sqlerr *e) MUST_USE;
void statement_done(struct statement *st);

/* True when more than white space, comments and ';' follows. */
bool statement_follows(const char *sql, size_t len);

bool statement_returns_rows(const struct statement *st);
bool statement_counts_rows(const struct statement *st); /* its tag has the number of rows, not SQLite's count of changes */
bool statement_needs_slot(const struct statement *st);  /* it runs only in a transaction that holds the write slot */
bool statement_writes_or_locks(const struct statement *st);

/* Columns of type text for a statement that the session answers itself. */
void statement_set_columns(struct statement *st, const char *const *names, size_t count);

/* The name that a token stands for, as PostgreSQL folds it: lower case unless quoted. "" when it is none. */
void statement_name(const struct token *t, char *dst, size_t cap);

/* The command tag: "INSERT 0 3", "SELECT 2", "CREATE TABLE". */
void statement_format_tag(const struct statement *st, uint64_t count, char *dst, size_t cap);

#endif
