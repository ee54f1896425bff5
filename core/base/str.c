#include "core/base/str.h"

#include "core/base/mem_count.h"

#include <ctype.h>
#include <errno.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistr.h>

#define NAME_MAX_LEN 32
#define INCOMPLETE   (-2) /* from u8_mbtoucr */

bool str_copy(char *dst, size_t cap, const char *src)
{
	size_t len = strnlen(src, cap);
	bool fits = len < cap;

	if (!fits)
		len = str_border(src, cap - 1);
	memcpy(dst, src, len);
	dst[len] = '\0';
	return fits;
}

bool str_is_one_of(const char *s, const char *words)
{
	while (*words != '\0') {
		size_t len = strcspn(words, "|");

		if (strncmp(words, s, len) == 0 && s[len] == '\0')
			return true;
		words += len + (words[len] == '|');
	}
	return false;
}

int str_to_u64(const char *s, const char *what, uint64_t min, uint64_t max, uint64_t *ret, struct err *e)
{
	unsigned long long v;
	char *end;

	errno = 0;
	v = strtoull(s, &end, 10);
	if (!isdigit((unsigned char)s[0]) || *end != '\0' || errno != 0)
		return err_set(e, ERR_INVAL, "%s \"%s\" is not a number", what, s);
	if (v < min || v > max)
		return err_set(e, ERR_INVAL, "%s %s is out of range (%llu to %llu)", what, s, (unsigned long long)min,
		               (unsigned long long)max);
	*ret = v;
	return ERR_OK;
}

bool str_is_name(const char *s)
{
	size_t i;

	if (!islower((unsigned char)s[0]) && !isdigit((unsigned char)s[0]))
		return false;
	for (i = 0; s[i] != '\0'; i++)
		if (!islower((unsigned char)s[i]) && !isdigit((unsigned char)s[i]) && s[i] != '_' && s[i] != '-')
			return false;
	return i <= NAME_MAX_LEN;
}

static void buf_reserve(struct buf *b, size_t more)
{
	size_t cap = b->cap > 0 ? b->cap : 64;

	while (cap < b->len + more + 1)
		cap *= 2;
	if (cap != b->cap) {
		b->data = mem_resize(b->data, cap);
		b->cap = cap;
	}
}

void buf_add(struct buf *b, const void *data, size_t len)
{
	if (b->len + len >= b->cap)
		buf_reserve(b, len);
	if (len > 0)
		memcpy(b->data + b->len, data, len);
	b->len += len;
	b->data[b->len] = '\0';
}

void buf_puts(struct buf *b, const char *s)
{
	buf_add(b, s, strlen(s));
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
	char short_text[256];
	va_list ap;
	int n;

	va_start(ap, fmt);
	n = vsnprintf(short_text, sizeof(short_text), fmt, ap);
	va_end(ap);
	if (n <= 0)
		return;
	if ((size_t)n < sizeof(short_text)) {
		buf_add(b, short_text, (size_t)n);
		return;
	}
	buf_reserve(b, (size_t)n);
	va_start(ap, fmt);
	vsnprintf(b->data + b->len, (size_t)n + 1, fmt, ap);
	va_end(ap);
	b->len += (size_t)n;
}

void buf_clear(struct buf *b)
{
	b->len = 0;
	if (b->data != NULL)
		b->data[0] = '\0';
}

void buf_done(struct buf *b)
{
	mem_free(b->data);
	memset(b, 0, sizeof *b);
}

void *mem_alloc(size_t size)
{
	void *p = calloc(1, size > 0 ? size : 1);

	if (p == NULL)
		abort();
	mem_count_bytes += (int64_t)malloc_usable_size(p);
	return p;
}

void *mem_resize(void *p, size_t size)
{
	size = size > 0 ? size : 1;
	if (p == NULL) {
		p = malloc(size);
	} else {
		mem_count_bytes -= (int64_t)malloc_usable_size(p);
		p = realloc(p, size);
	}
	if (p == NULL)
		abort();
	mem_count_bytes += (int64_t)malloc_usable_size(p);
	return p;
}

char *mem_strdup(const char *s)
{
	size_t len = strlen(s) + 1;

	return memcpy(mem_alloc(len), s, len);
}

bool str_is_utf8(const char *s)
{
	return u8_check((const uint8_t *)s, strlen(s)) == NULL;
}

size_t str_bom_len(const char *s)
{
	return strncmp(s, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

bool str_has_utf16_bom(const char *s)
{
	return strncmp(s, "\xff\xfe", 2) == 0 || strncmp(s, "\xfe\xff", 2) == 0;
}

const char *str_skip_chars(const char *s, int64_t count)
{
	for (; count > 0 && *s != '\0'; count--)
		for (s++; (*s & 0xc0) == 0x80;)
			s++;
	return s;
}

int64_t str_count_chars(const char *s)
{
	int64_t count = 0;

	for (; *s != '\0'; s = str_skip_chars(s, 1))
		count++;
	return count;
}

/* Only the length that the last lead byte announces counts, as in str_skip_chars: casts to `name` are stored. */
size_t str_border(const char *s, size_t len)
{
	for (size_t back = 1; back <= 3 && back <= len; back++) {
		unsigned char c = (unsigned char)s[len - back];
		size_t announced = c < 0xe0 ? 2 : c < 0xf0 ? 3 : 4;

		if ((c & 0xc0) != 0x80)
			return c >= 0xc2 && c <= 0xf4 && announced > back ? len - back : len;
	}
	return len;
}

char *str_utf8(const char *s)
{
	const uint8_t *at = (const uint8_t *)s, *end = at + str_border(s, strlen(s)), *invalid;
	struct buf b = {0};
	ucs4_t c;

	while ((invalid = u8_check(at, (size_t)(end - at))) != NULL) {
		buf_add(&b, at, (size_t)(invalid - at));
		buf_puts(&b, "?");
		at = invalid + 1;
		while (at < end && u8_mbtoucr(&c, invalid, (size_t)(at + 1 - invalid)) == INCOMPLETE)
			at++; /* the rest of a character that was cut */
	}
	buf_add(&b, at, (size_t)(end - at));
	return b.data;
}

size_t str_next(const char *s, unsigned *ret_control)
{
	ucs4_t c;
	int len = u8_strmbtouc(&c, (const uint8_t *)s);

	if (len <= 0) {
		*ret_control = (unsigned char)*s;
		return 1;
	}
	*ret_control = c < 0x20 || (c >= 0x7f && c < 0xa0) ? c : 0;
	return (size_t)len;
}

void buf_add_escaped(struct buf *b, const char *s, const char *keep)
{
	unsigned control;
	size_t n;

	buf_puts(b, "");
	for (; *s != '\0'; s += n) {
		n = str_next(s, &control);
		if (control == 0 || strchr(keep, *s) != NULL)
			buf_add(b, s, n);
		else if (control == '\n' || control == '\t')
			buf_puts(b, control == '\n' ? "\\n" : "\\t");
		else
			buf_printf(b, "\\x%02x", control);
	}
}

char *str_hex(const void *bytes, size_t count, char *ret)
{
	static const char digits[] = "0123456789abcdef";
	const unsigned char *in = bytes;

	for (size_t i = 0; i < count; i++) {
		ret[2 * i] = digits[in[i] >> 4];
		ret[2 * i + 1] = digits[in[i] & 15];
	}
	ret[2 * count] = '\0';
	return ret;
}

void buf_add_hex(struct buf *b, const void *bytes, size_t count)
{
	buf_reserve(b, 2 * count);
	str_hex(bytes, count, b->data + b->len);
	b->len += 2 * count;
}

uint32_t str_hash(const char *s, size_t len)
{
	uint32_t hash = 2166136261u;

	for (size_t i = 0; i < len; i++)
		hash = (hash ^ (unsigned char)s[i]) * 16777619u;
	return hash;
}

void mem_free_secret(char *text)
{
	if (text != NULL)
		explicit_bzero(text, strlen(text));
	free(text);
}
