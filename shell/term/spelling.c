#include "shell/term/spelling.h"

#include "core/base/str.h"
#include "core/config/name.h"

#include <string.h>

/* A word that does not become a name is left as typed, for the error message. */
static const char *respell(const char *typed, void (*fold)(char *), char buf[SPELLING_WORD_BYTES])
{
	if (typed == NULL || !str_copy(buf, SPELLING_WORD_BYTES, typed))
		return typed;
	fold(buf);
	return str_is_name(buf) ? buf : typed;
}

static bool is_word(const char *usage, const char *word)
{
	return strcspn(usage, " ]|") == strlen(word) && strncmp(usage, word, strlen(word)) == 0;
}

void spelling_apply(struct spelling *ret, const struct options *typed, const char *usage, unsigned first)
{
	struct options *o = &ret->options;

	*o = *typed;
	for (unsigned i = first; i < o->word_count && *usage != '\0'; i++) {
		usage += strspn(usage, " [");
		if (is_word(usage, "NODE") || is_word(usage, "GROUP"))
			o->words[i] = respell(o->words[i], usage[0] == 'N' ? name_fold_host : name_fold, ret->words[i]);
		usage += strcspn(usage, " ");
	}
	if (strcmp(o->words[0], "group") == 0) {
		o->to = respell(o->to, name_fold_host, ret->to);
		o->engine = respell(o->engine, name_fold, ret->engine);
		o->confirm = respell(o->confirm, name_fold, ret->confirm);
	}
}
