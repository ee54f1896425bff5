/* Reading a statement word by word, and the names in SET and SHOW. */
#ifndef STORE_FRONTEND_WORDS_H
#define STORE_FRONTEND_WORDS_H

#include "store/frontend/text/token.h"

#include <stdbool.h>
#include <stddef.h>

/* A position in a statement: t is the next word. */
struct words {
	struct token t;
	const char *end;
};
struct words words_start(const char *sql, unsigned skip); /* behind the first words */
void words_next(struct words *w);
bool words_eat(struct words *w, const char *word);

/* The name of a setting, "a.b" included. c moves past it. */
void words_read_setting(struct words *c, char *dst, size_t cap);

/* The setting that a SHOW statement names, PostgreSQL's special spellings resolved ("TIME ZONE" -> TimeZone). */
void words_shown_name(const char *sql, char *dst, size_t cap);

/* SHOW mha.<what>, where admin.h answers: copies what into dst and returns true. */
bool words_is_admin_show(const char *sql, char *dst, size_t cap);

/* Does cluster.h answer a SHOW of this name? */
bool words_is_cluster_show(const char *name);

#endif
