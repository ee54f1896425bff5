#include "shell/term/text.h"

#include "core/config/config.h"
#include "shell/term/time_text.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>
#include <uniwidth.h>

#define NEAREST_MAX_WORD     31
#define NEAREST_MAX_DISTANCE 2

/* Length in bytes of the character at s and its width; 1 byte of width 1 for what is not a character. s is not empty. */
static size_t next_char(const char *s, int *ret_width, bool *ret_valid)
{
	ucs4_t c;
	int n = u8_strmbtouc(&c, (const uint8_t *)s);

	*ret_valid = n > 0;
	if (n <= 0) {
		*ret_width = 1;
		return 1;
	}
	*ret_width = uc_is_print(c) ? uc_width(c, "UTF-8") : -1;
	return (size_t)n;
}

size_t text_width(const char *s)
{
	size_t width = 0;
	bool valid;
	int w;

	while (*s != '\0') {
		s += next_char(s, &w, &valid);
		width += w > 0 ? (size_t)w : 0;
	}
	return width;
}

size_t text_prefix(const char *s, size_t columns)
{
	const char *p = s;
	size_t width = 0, n;
	bool valid;
	int w;

	while (*p != '\0') {
		n = next_char(p, &w, &valid);
		width += w > 0 ? (size_t)w : 0;
		if (width > columns)
			break;
		p += n;
	}
	return (size_t)(p - s);
}

void text_add_safe(struct buf *b, const char *s)
{
	bool valid;
	size_t n;
	int w;

	for (; *s != '\0'; s += n) {
		n = next_char(s, &w, &valid);
		if (*s == '\n')
			buf_puts(b, "\\n");
		else if (*s == '\t')
			buf_puts(b, "\\t");
		else if (!valid || (n == 1 && w < 0))
			buf_printf(b, "\\x%02x", (unsigned)(unsigned char)*s);
		else if (w < 0) /* a control character beyond ASCII */
			buf_puts(b, "?");
		else
			buf_add(b, s, n);
	}
}

void text_add_utf8(struct buf *b, const char *s)
{
	bool valid;
	size_t n;
	int w;

	for (; *s != '\0'; s += n) {
		n = next_char(s, &w, &valid);
		if (valid)
			buf_add(b, s, n);
		else
			buf_puts(b, "\xef\xbf\xbd");
	}
}

char *text_bytes(uint64_t bytes, char *buf)
{
	static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB"};
	double v = (double)bytes;
	size_t i = 0;

	while (v >= 1024 && i + 1 < sizeof units / sizeof units[0]) {
		v /= 1024;
		i++;
	}
	snprintf(buf, 16, i == 0 ? "%.0f %s" : "%.1f %s", v, units[i]);
	return buf;
}

char *text_lag(const char *engine, uint64_t lag, char *buf)
{
	if (!engine_of(engine)->counts_transactions)
		return text_bytes(lag, buf);
	snprintf(buf, TEXT_LAG_SIZE, "%" PRIu64 " transaction%s", lag, lag == 1 ? "" : "s");
	return buf;
}

char *text_local_time(const char *iso, char *buf)
{
	char local[TIME_TEXT_SIZE];
	size_t len = strlen(iso);
	int64_t at_ms;

	if (len == 0 || iso[len - 1] != 'Z' || time_text_parse_past(iso, 0, &at_ms, NULL) != ERR_OK)
		str_copy(buf, 40, iso);
	else
		snprintf(buf, 40, "%.23s", time_text_format(at_ms, local));
	return buf;
}

/* Letters to insert, delete, change or swap with a neighbour to make b of a. Both are at most NEAREST_MAX_WORD long. */
static size_t edit_distance(const char *a, const char *b)
{
	size_t d[NEAREST_MAX_WORD + 1][NEAREST_MAX_WORD + 1];
	size_t la = strlen(a), lb = strlen(b), i, j, best;

	for (i = 0; i <= la; i++) {
		for (j = 0; j <= lb; j++) {
			if (i == 0 || j == 0) {
				d[i][j] = i + j;
				continue;
			}
			best = d[i - 1][j - 1] + (a[i - 1] != b[j - 1]);
			if (d[i - 1][j] + 1 < best)
				best = d[i - 1][j] + 1;
			if (d[i][j - 1] + 1 < best)
				best = d[i][j - 1] + 1;
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] && d[i - 2][j - 2] + 1 < best)
				best = d[i - 2][j - 2] + 1;
			d[i][j] = best;
		}
	}
	return d[la][lb];
}

const char *text_nearest(const char *word, const char *const *candidates)
{
	const char *best = NULL;
	size_t best_distance = NEAREST_MAX_DISTANCE + 1, distance, len = strlen(word);

	if (len < 2 || len > NEAREST_MAX_WORD)
		return NULL;
	for (; *candidates != NULL; candidates++) {
		if (strlen(*candidates) > NEAREST_MAX_WORD)
			continue;
		/* An unfinished word ("stat") means what it begins, however much is missing. */
		distance = strncmp(*candidates, word, len) == 0 ? 1 : edit_distance(word, *candidates);
		if (distance < best_distance && distance < len) {
			best = *candidates;
			best_distance = distance;
		}
	}
	return best;
}

size_t text_break_at(const char *text, size_t columns)
{
	size_t fits = text_prefix(text, columns), n;

	if (text[fits] == '\0')
		return fits;
	for (n = fits; n > 0; n--)
		if (text[n] == ' ')
			return n;
	return fits > 0 ? fits : 1;
}

void text_add_help(struct buf *b, const char *term, const char *text)
{
	enum { TERM_COLUMNS = 32, TEXT_COLUMNS = 64 };

	if (strlen(term) > TERM_COLUMNS) {
		buf_printf(b, "  %s\n", term);
		term = "";
	}
	do {
		size_t len = text_break_at(text, TEXT_COLUMNS);

		buf_printf(b, "  %-*s  %.*s\n", TERM_COLUMNS, term, (int)len, text);
		term = "";
		text += len + strspn(text + len, " ");
	} while (text[0] != '\0');
}
