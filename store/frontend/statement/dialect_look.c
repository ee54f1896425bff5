/* The first look at a statement: where it ends, what it is about, and whether it needs any rewriting. Most need none. */
#include "store/frontend/statement/dialect_internal.h"
#include "store/frontend/text/token_step.h"

#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

/* Words that may have to change, besides those that phrases begin with. */
static const char *const changing_words[] = {"ANY", "SOME", "ARRAY", "OPERATOR"};

static bool is_changing_word(const struct token *t)
{
	size_t i;

	for (i = 0; i < sizeof(changing_words) / sizeof(changing_words[0]); i++)
		if (token_is_word(t, changing_words[i]))
			return true;
	for (i = 0; i < dialect_phrase_count; i++) {
		const struct phrase *phrase = &dialect_phrases[i];

		if (phrase->scope != PHRASE_CATALOG && strcspn(phrase->from, " ") == t->len &&
		    strncasecmp(phrase->from, t->at, t->len) == 0)
			return true;
	}
	return false;
}

#define WORD_LENGTHS 32

/* Is there a word that begins with this letter and is that long? Mostly not, and then nothing is compared. */
static bool known[32][WORD_LENGTHS];

static void fill_known(void)
{
	size_t i;

	for (i = 0; i < sizeof(changing_words) / sizeof(changing_words[0]); i++)
		known[changing_words[i][0] & 31][strlen(changing_words[i])] = true;
	for (i = 0; i < dialect_phrase_count; i++)
		if (dialect_phrases[i].scope != PHRASE_CATALOG)
			known[dialect_phrases[i].from[0] & 31][strcspn(dialect_phrases[i].from, " ")] = true;
}

static bool is_candidate(const struct token *t)
{
	return t->len < WORD_LENGTHS && known[t->at[0] & 31][t->len] && is_changing_word(t);
}

static bool may_change(const struct token *t, const struct token *last)
{
	if (t->kind == TOKEN_WORD)
		return last->kind != TOKEN_SYMBOL ? is_candidate(t)
		                                  : is_candidate(t) || (last->at[0] == '>' && token_is_word(t, "ALL")) ||
		                                            (last->at[0] == '(' && token_is_word(t, "VALUES"));
	if (t->kind == TOKEN_QUOTED)
		return t->len == 8 && strncasecmp(t->at, "\"public\"", 8) == 0;
	return t->kind == TOKEN_SYMBOL && (t->len == 2 || t->at[0] == '~');
}

static bool is_of_catalog(const struct token *t)
{
	const char *name = t->at + (t->kind == TOKEN_QUOTED ? 1 : 0);

	return (t->kind == TOKEN_WORD || t->kind == TOKEN_QUOTED) && t->len > 3 &&
	       ((name[2] == '_' && strncasecmp(name, "pg_", 3) == 0) ||
	        (t->len >= 18 && strncasecmp(name, "information_schema", 18) == 0));
}

bool dialect_look(struct pass *p)
{
	struct token t = token_next_solid(p->base, p->end), last = {0};
	static pthread_once_t once = PTHREAD_ONCE_INIT; /* an application may have several stores, each with a thread */
	bool is_changing = false;

	pthread_once(&once, fill_known);
	p->is_query = token_is_select(&t);
	p->is_ddl = token_is_word(&t, "CREATE") || token_is_word(&t, "ALTER") || token_is_word(&t, "DROP");
	p->end = token_statement_end(p->base, p->end);
	for (; t.at < p->end; last = t, t = pass_after(p, &t)) {
		p->is_catalog = p->is_catalog || is_of_catalog(&t);
		is_changing = is_changing || may_change(&t, &last);
	}
	return is_changing || p->is_catalog;
}
