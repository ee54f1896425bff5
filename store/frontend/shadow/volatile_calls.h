/* Finds the calls of volatile functions in SQLite's SQL. */
#ifndef STORE_FRONTEND_VOLATILE_CALLS_H
#define STORE_FRONTEND_VOLATILE_CALLS_H

#define VOLATILE_VIEW_ALIAS  "mha_volatile" /* of a view that has such calls; it counts as one */
#define VOLATILE_JOINED_NAME "mha_joined"   /* of a WITH query that computes them once; views have stored this name */

struct shadow;

struct volatile_calls {
	unsigned count;
	bool is_joined; /* of a view: it has VOLATILE_JOINED_NAME */
};

struct volatile_calls volatile_calls_in(const char *sql);

/* Also those of the views that it reads. */
struct volatile_calls volatile_calls_of_view(struct shadow *sh, const char *view);

/* name is PostgreSQL's or SQLite's. */
bool volatile_calls_include(const char *name);

/* It changes something, as nextval() does, so the number and order of its evaluations show. */
bool volatile_calls_have_effect(const char *name);

#endif
