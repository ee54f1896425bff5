#include "store/frontend/text/words.h"

#include "core/base/str.h"
#include "store/frontend/pg/settings.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

void words_next(struct words *w)
{
	w->t = token_next_solid(w->t.at + w->t.len, w->end);
}

struct words words_start(const char *sql, unsigned skip)
{
	struct words w = {.end = sql + strlen(sql)};

	w.t = token_next_solid(sql, w.end);
	while (skip-- > 0)
		words_next(&w);
	return w;
}

bool words_eat(struct words *w, const char *word)
{
	if (!token_is_word(&w->t, word))
		return false;
	words_next(w);
	return true;
}

/* Spellings of more than one word. */
static const struct {
	const char *words[3];
	const char *name;
} spellings[] = {
        {{"TIME", "ZONE", NULL}, "TimeZone"},
        {{"TRANSACTION", "ISOLATION", "LEVEL"}, "transaction_isolation"},
        {{"SESSION", "AUTHORIZATION", NULL}, "session_authorization"},
        {{"NAMES", NULL, NULL}, "client_encoding"},
};

void words_read_setting(struct words *c, char *dst, size_t cap)
{
	struct words at;
	size_t i, n, len;

	for (i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++) {
		at = *c;
		for (n = 0; n < 3 && spellings[i].words[n] != NULL && words_eat(&at, spellings[i].words[n]); n++)
			;
		if (n < 3 && spellings[i].words[n] != NULL)
			continue;
		*c = at;
		str_copy(dst, cap, spellings[i].name);
		return;
	}
	if (!token_value(&c->t, dst, cap))
		dst[0] = '\0';
	words_next(c);
	if (token_is_symbol(&c->t, '.')) {
		words_next(c);
		len = strlen(dst);
		snprintf(dst + len, cap - len, ".%.*s", (int)c->t.len, c->t.at);
		words_next(c);
	}
}

void words_shown_name(const char *sql, char *dst, size_t cap)
{
	struct words c = words_start(sql, 1);

	words_read_setting(&c, dst, cap);
}

bool words_is_cluster_show(const char *name)
{
	return strcasecmp(name, "mha.status") == 0 || strcasecmp(name, "mha.events") == 0;
}

bool words_is_admin_show(const char *sql, char *dst, size_t cap)
{
	struct token schema = words_start(sql, 1).t, dot = words_start(sql, 2).t, what = words_start(sql, 3).t;
	char name[64];

	words_shown_name(sql, name, sizeof(name));
	return !words_is_cluster_show(name) && token_is_word(&schema, "mha") && token_is_symbol(&dot, '.') &&
	       what.kind == TOKEN_WORD && !settings_is_known(name) && token_value(&what, dst, cap);
}
