/* Tables and views of the shadow's schema, with the PostgreSQL type of each column. */
#ifndef STORE_FRONTEND_RELATION_H
#define STORE_FRONTEND_RELATION_H

#include "store/frontend/pg/sqltype.h"
#include "store/frontend/shadow/shadow.h"
#include "store/frontend/shadow/volatile_calls.h"

/* The view by which `mha-shell store normalize apply` marks a database whose rows are in the canonical forms. */
#define RELATION_NORMALIZED "_mha_normalized"

struct relation_column {
	char *name;
	char *decltype;         /* "": none */
	char *default_sql;      /* NULL: none */
	struct sqltype type;    /* oid 0: it has none, and holds anything */
	uint32_t canonical_oid; /* sqltype_canonical_oid() */
	bool is_key, is_not_null, is_generated;
	bool is_indexed, leads_index; /* of a char(n) only; leads: an index of all rows begins with it */
	bool keeps_spelling;          /* a boolean or bytea that the sqlite dialect must not convert (text/spelling.h) */
	bool has_dropped_default;     /* SQLite would still fill it in (TABLE_DEF_DROPPED) */
	bool ignores_case;            /* its name is the sqlite dialect's (ddl/name_case.h) */
	bool is_typed;                /* the postgresql dialect has created its table */
	bool is_trigger_target;       /* of a timestamp only: a trigger may write its table, in any spelling */
	bool is_rowid;                /* NULL gives it the next number */
};

struct relation {
	const char *sql; /* its name in SQLite, quoted */
	char *name;      /* as the schema has it; NULL: any case refers to it (ddl/name_case.h) */
	bool is_catalog;
	bool is_sorted;                  /* a view that may have an ORDER BY */
	bool is_normalized;              /* RELATION_NORMALIZED exists */
	struct volatile_calls volatiles; /* of a view */
	struct relation_column *columns;
	size_t column_count;
};

/* schema NULL: the user's table, else pg_catalog's. NULL: there is none. Borrowed until the schema is loaded again. */
const struct relation *relation_find(struct shadow *sh, const char *schema, const char *name);

/* The same by the rules of the postgresql dialect, where case matters. */
const struct relation *relation_find_exact(struct shadow *sh, const char *schema, const char *name);

/* Without regard to case, as in SQLite. NULL: there is none. */
const struct relation_column *relation_column(const struct relation *r, const char *name);

void relation_forget_tables(struct shadow *sh); /* and views, but not those of the catalog */
void relation_forget_all(struct shadow *sh);

#endif
