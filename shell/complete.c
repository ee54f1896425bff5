#include "shell/complete.h"

#include "shell/client/api.h"
#include "shell/command.h"
#include "shell/client/shell.h"

#include <stdio.h>
#include <string.h>

#define MAX_WORDS         3
#define MAX_OFFERS        64
#define STATUS_TIMEOUT_MS 1000

struct list {
	const char **words;
	size_t count, cap;
	const char *prefix;
};

/* Each word once, if it begins like the prefix. */
static void offer(struct list *l, const char *word)
{
	size_t i;

	if (word == NULL || strncmp(word, l->prefix, strlen(l->prefix)) != 0 || l->count == l->cap)
		return;
	for (i = 0; i < l->count; i++)
		if (strcmp(l->words[i], word) == 0)
			return;
	l->words[l->count++] = word;
}

static void offer_names(struct list *l, const json_t *status, const char *array)
{
	const json_t *object;
	size_t i;

	json_array_foreach(json_object_get(status, array), i, object)
	        offer(l, json_string_value(json_object_get(object, "name")));
}

static const struct command *find(const char *noun, const char *verb)
{
	const struct command *c;
	size_t i;

	for (i = 0; (c = command_at(i)) != NULL; i++)
		if (strcmp(c->noun, noun) == 0 && (c->verb == NULL || strcmp(c->verb, verb) == 0))
			return c;
	return NULL;
}

static void offer_options(struct list *l, const struct command *c)
{
	uint64_t bits = c->options | OPT_FORMAT | OPT_YES, bit;

	for (bit = 1; bit <= bits; bit <<= 1)
		if ((bits & bit) != 0)
			offer(l, options_name(bit));
}

static void offer_first(struct list *l)
{
	const struct command *c;
	size_t i;

	for (i = 0; (c = command_at(i)) != NULL; i++)
		offer(l, c->noun);
	offer(l, "quit");
}

static void offer_second(struct list *l, const char *noun)
{
	const struct command *c;
	size_t i;

	for (i = 0; (c = command_at(i)) != NULL; i++)
		if (strcmp(c->noun, noun) == 0)
			offer(l, c->verb);
}

/* The first words of line before `end`, cut to names' length; returns how many there are in all. */
static size_t split(const char *line, const char *end, char words[MAX_WORDS][32])
{
	size_t n = 0, len;

	for (line += strspn(line, " \t"); line < end; line += len, line += strspn(line, " \t")) {
		len = strcspn(line, " \t");
		if (n < MAX_WORDS)
			snprintf(words[n], sizeof words[n], "%.*s", (int)len, line);
		n++;
	}
	return n;
}

/* The whole word before `word`; buf must hold 32 bytes. */
static const char *previous(const char *line, const char *word, char *buf)
{
	const char *end = word, *start;

	while (end > line && (end[-1] == ' ' || end[-1] == '\t'))
		end--;
	for (start = end; start > line && start[-1] != ' ' && start[-1] != '\t';)
		start--;
	snprintf(buf, 32, "%.*s", (int)(end - start), start);
	return buf;
}

/* What the options before the noun take with them is no word of the command. */
static const char *skip_options(const char *line, const char *end)
{
	const char *p = line + strspn(line, " \t");
	char word[32];

	while (p < end && *p == '-') {
		snprintf(word, sizeof word, "%.*s", (int)strcspn(p, " \t"), p);
		p += strcspn(p, " \t");
		p += strspn(p, " \t");
		if (!options_takes_value(word) || p >= end)
			continue;
		p += strcspn(p, " \t");
		p += strspn(p, " \t");
	}
	return p < end ? p : end;
}

/* What the n-th argument is stands in the command's help: "GROUP [NODE]". */
static void offer_argument(struct list *l, const struct command *c, size_t n, const json_t *status)
{
	const char *arg = c->args;

	for (; n > 0 && *arg != '\0'; n--) {
		arg += strcspn(arg, " ");
		arg += strspn(arg, " ");
	}
	arg += strspn(arg, "[");
	if (strncmp(arg, "GROUP", 5) == 0)
		offer_names(l, status, "groups");
	else if (strncmp(arg, "NODE", 4) == 0 && arg[4] != '.')
		offer_names(l, status, "nodes");
	else if (strncmp(arg, "on|off", 6) == 0) {
		offer(l, "on");
		offer(l, "off");
	}
}

size_t complete_line(const char *line, const json_t *status, const char **ret, size_t cap, const char **ret_word)
{
	const char *word = line + strlen(line);
	char words[MAX_WORDS][32] = {"", "", ""}, before[32];
	struct list l = {.words = ret, .cap = cap};
	const struct command *c;
	size_t n, own;

	while (word > line && word[-1] != ' ' && word[-1] != '\t')
		word--;
	*ret_word = word;
	l.prefix = word;
	n = split(skip_options(line, word), word, words);
	if (options_takes_value(previous(line, word, before))) {
		if (strcmp(before, "--to") == 0)
			offer_names(&l, status, "nodes");
		return l.count;
	}
	if (n == 0) {
		offer_first(&l);
		return l.count;
	}
	c = find(words[0], words[1]);
	own = c != NULL && c->verb == NULL ? 1 : 2;
	if (c != NULL && word[0] == '-')
		offer_options(&l, c);
	else if (n == 1 && own == 2)
		offer_second(&l, words[0]);
	else if (c != NULL && n >= own)
		offer_argument(&l, c, n - own, status);
	return l.count;
}

int shell_complete(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	const char *line = args[0] + strcspn(args[0], " \t"), *words[MAX_OFFERS], *word;
	struct api_call call = {.path = "/v1/status", .timeout_ms = STATUS_TIMEOUT_MS};
	size_t n = complete_line(line, NULL, words, MAX_OFFERS, &word), i;
	json_t *status = NULL;

	(void)o;
	/* Names are all that the program does not know by itself; without an answer there are none. */
	if (n == 0 && api_call(sh, &call, &status, e) == ERR_OK)
		n = complete_line(line, status, words, MAX_OFFERS, &word);
	for (i = 0; i < n; i++)
		if (strcmp(words[i], "quit") != 0) /* the prompt's */
			fprintf(sh->out.stream, "%s\n", words[i]);
	json_decref(status);
	buf_clear(&sh->hint);
	return ERR_OK;
}
