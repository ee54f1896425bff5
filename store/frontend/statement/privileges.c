#include "store/frontend/statement/privileges.h"

#include "core/base/str.h"
#include "core/sql/client_commit.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/words.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

/* Apart from white space, and the numbers that parameters have got. */
static bool has_words_of(struct words w, const char *model)
{
	for (struct words m = words_start(model, 0); m.t.kind != TOKEN_END; words_next(&m)) {
		if (w.t.len != m.t.len || memcmp(w.t.at, m.t.at, m.t.len) != 0)
			return false;
		words_next(&w);
		if (token_is_symbol(&m.t, '?') && w.t.kind == TOKEN_NUMBER)
			words_next(&w);
	}
	return w.t.kind == TOKEN_END;
}

static bool is_client_commit(const char *sql, size_t len)
{
	static const char *const models[] = {CLIENT_COMMIT_CREATE, CLIENT_COMMIT_TIDY, CLIENT_COMMIT_APPLY,
	                                     CLIENT_COMMIT_FORGET, CLIENT_COMMIT_BAR,  CLIENT_COMMIT_LOOK};

	if (memmem(sql, len, CLIENT_COMMIT_TABLE, strlen(CLIENT_COMMIT_TABLE)) == nullptr)
		return false;
	for (size_t i = 0; i < countof(models); i++)
		if (has_words_of(words_in(sql, len), models[i]))
			return true;
	return false;
}

void privileges_read(const char *sql, const char *end, struct statement *st)
{
	struct needs *needs = &st->info.needs;

	if (is_client_commit(sql, (size_t)(end - sql))) {
		if (!needs->is_complete) /* CREATE TABLE writes sqlite_master */
			needs_done(needs);
		needs->is_complete = needs->is_client_commit = true;
	} else if (strncmp(st->tag, "CREATE", 6) == 0) {
		struct buf stripped = {};

		grant_strip(&stripped, st->sql);
		free(st->sql);
		st->sql = stripped.data;
	}
}
