#include "drivers/pgbase/server/repeated.h"

#include "core/base/str.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Other kinds of quoting could hide a second statement, so a text that may use them does not count. */
static bool is_single_query(const char *sql)
{
	bool is_literal = false;

	if (strncmp(sql, "SELECT ", strlen("SELECT ")) != 0 && strncmp(sql, "WITH ", strlen("WITH ")) != 0)
		return false;
	for (; *sql != '\0'; sql++) {
		is_literal ^= *sql == '\'';
		if (*sql == '\\' || (!is_literal && strchr(";\"$", *sql) != NULL))
			return false;
	}
	return true;
}

int pg_repeated_find(const struct pg_repeated *r, const char *sql)
{
	for (unsigned i = 0; i < r->count; i++)
		if (strcmp(r->prepared[i], sql) == 0)
			return (int)i;
	return -1;
}

bool pg_repeated_note(struct pg_repeated *r, const char *sql)
{
	uint32_t hash = str_hash(sql, strlen(sql));

	if (r->count == PG_REPEATED_MAX || !is_single_query(sql))
		return false;
	for (unsigned i = 0; i < PG_REPEATED_MAX; i++)
		if (r->recent[i] == hash)
			return true;
	r->recent[r->next] = hash;
	r->next = (r->next + 1) % PG_REPEATED_MAX;
	return false;
}

void pg_repeated_add(struct pg_repeated *r, const char *sql)
{
	assert(r->count < PG_REPEATED_MAX);
	r->prepared[r->count++] = mem_strdup(sql);
}

void pg_repeated_done(struct pg_repeated *r)
{
	for (unsigned i = 0; i < r->count; i++)
		free(r->prepared[i]);
	*r = (struct pg_repeated){0};
}
