/* Strings. Positions and lengths count characters. */
#include "core/base/str.h"
#include "store/frontend/function/call.h"
#include "store/frontend/function/letter_case.h"
#include "store/frontend/text/quote.h"
#include "store/shim/budget.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <pthread.h>
#include <unistr.h>

/* Append the ASCII characters at s in the given case. Returns their end. */
static const char *put_ascii(struct buf *out, const char *s, bool is_upper)
{
	char first = is_upper ? 'a' : 'A', *to;
	size_t len = 0;

	while (s[len] != '\0' && (s[len] & 0x80) == 0)
		len++;
	if (len > 0 && (s[len] & 0xc0) == 0x80) /* a stray continuation byte belongs to the character before it */
		len--;
	if (len == 0)
		return s;
	buf_add(out, s, len);
	to = out->data + out->len - len;
	for (size_t i = 0; i < len; i++)
		to[i] ^= (unsigned char)(to[i] - first) < 26 ? 0x20 : 0;
	return s + len;
}

/* case(text, is upper): one character for one, so ß stays. Invalid UTF-8 is copied. */
static int change_case(struct call *c)
{
	const char *s = call_text(c, 0), *next;
	bool is_upper = call_int(c, 1) != 0;

	for (buf_puts(&c->text, ""); *s != '\0'; s = next) {
		uint8_t bytes[4];
		ucs4_t code;

		next = put_ascii(&c->text, s, is_upper);
		if (next > s)
			continue;
		next = str_skip_chars(s, 1);
		if (u8_mbtoucr(&code, (const uint8_t *)s, (size_t)(next - s)) != next - s) {
			buf_add(&c->text, s, (size_t)(next - s));
			continue;
		}
		code = is_upper ? letter_case_upper(code) : letter_case_lower(code);
		buf_add(&c->text, bytes, (size_t)u8_uctomb(bytes, code, sizeof bytes));
	}
	return ERR_OK;
}

static int return_chars(struct call *c, int64_t skipped, int64_t count)
{
	const char *start = str_skip_chars(call_text(c, 0), skipped);

	return call_return_text(c, start, (size_t)(str_skip_chars(start, count) - start));
}

/* substr(text, from, count): positions before the first count too. */
static int substring(struct call *c)
{
	int64_t from = call_int(c, 1), count = call_int(c, 2);

	if (count < 0)
		return sqlerr_set(c->e, "22011", "negative substring length not allowed");
	return return_chars(c, from - 1, from < 1 ? count + from - 1 : count);
}

/* end(text, count, is right): a negative count leaves that many out at the other end. */
static int take_end(struct call *c)
{
	int64_t len = str_count_chars(call_text(c, 0));
	int64_t count = call_int(c, 1) < 0 ? len + call_int(c, 1) : call_int(c, 1);

	return return_chars(c, call_int(c, 2) != 0 ? len - count : 0, count);
}

/* The text is not empty. */
static void put_repeated(struct buf *out, const char *text, int64_t count)
{
	size_t len = strlen(text);
	char block[256], *end = block;
	int64_t per_block = count < (int64_t)(sizeof(block) / len) ? count : (int64_t)(sizeof(block) / len);

	for (int64_t i = 0; i < per_block; i++)
		end = mempcpy(end, text, len);
	for (; per_block > 0 && count >= per_block; count -= per_block)
		buf_add(out, block, (size_t)(end - block));
	for (; count > 0; count--)
		buf_add(out, text, len);
}

/* pad(text, length, fill, is right) */
static int pad(struct call *c)
{
	const char *text = call_text(c, 0), *fill = call_text(c, 2);
	int64_t missing = call_int(c, 1) - str_count_chars(text), rounds;

	if (missing <= 0 || fill[0] == '\0')
		return return_chars(c, 0, call_int(c, 1));
	if (missing > CALL_RESULT_MAX_BYTES / 4)
		return call_too_large(c);
	rounds = missing / str_count_chars(fill);
	if (rounds > 0 && strlen(fill) > (size_t)(CALL_RESULT_MAX_BYTES / rounds))
		return call_too_large(c);
	buf_puts(&c->text, call_int(c, 3) != 0 ? text : "");
	put_repeated(&c->text, fill, rounds);
	buf_add(&c->text, fill, (size_t)(str_skip_chars(fill, missing % str_count_chars(fill)) - fill));
	if (c->text.len > CALL_RESULT_MAX_BYTES)
		return call_too_large(c);
	buf_puts(&c->text, call_int(c, 3) != 0 ? "" : text);
	return ERR_OK;
}

static int repeat(struct call *c)
{
	const char *text = call_text(c, 0);
	int64_t count = text[0] != '\0' ? call_int(c, 1) : 0;

	if (count > 0 && strlen(text) > (size_t)(CALL_RESULT_MAX_BYTES / count))
		return call_too_large(c);
	buf_puts(&c->text, "");
	if (count > 0)
		put_repeated(&c->text, text, count);
	return ERR_OK;
}

static int reverse(struct call *c)
{
	const char *text = call_text(c, 0), *next;
	size_t at = strlen(text);

	for (buf_puts(&c->text, text); *text != '\0'; text = next) {
		next = (text[1] & 0xc0) == 0x80 ? str_skip_chars(text, 1) : text + 1;
		for (const char *byte = next; byte > text;)
			c->text.data[--at] = *--byte;
	}
	return ERR_OK;
}

static int split_part(struct call *c)
{
	const char *text = call_text(c, 0), *separator = call_text(c, 1), *next;
	int64_t n = call_int(c, 2);

	if (n == 0)
		return sqlerr_set(c->e, "22023", "field position must not be zero");
	if (n < 0)
		for (n += 2, next = text; separator[0] != '\0' && (next = strstr(next, separator)) != NULL; n++)
			next += strlen(separator);
	for (;; n--, text = next + strlen(separator)) {
		next = separator[0] != '\0' ? strstr(text, separator) : NULL;
		if (n <= 1 || next == NULL)
			return call_return_text(c, text, n != 1 ? 0 : next != NULL ? (size_t)(next - text) : strlen(text));
	}
}

/* concat(separator, texts...) leaves NULLs out. */
static int concat(struct call *c)
{
	int i;

	if (c->count == 0 || c->args[0].v.type == DQ_NULL)
		return ERR_OK;
	for (i = 1; i < c->count && !budget_is_spent(); i++) {
		if (c->args[i].v.type == DQ_NULL)
			continue;
		buf_puts(&c->text, c->text.data != NULL ? call_text(c, 0) : "");
		buf_puts(&c->text, call_text(c, i));
	}
	buf_puts(&c->text, "");
	return ERR_OK;
}

static EVP_MD *md5_method;

/* With EVP_md5(), OpenSSL would search its providers for each row. */
static void fetch_md5_cb(void)
{
	md5_method = EVP_MD_fetch(nullptr, "MD5", nullptr);
}

static int md5(struct call *c)
{
	const char *text = call_text(c, 0);
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	unsigned char digest[EVP_MAX_MD_SIZE];
	char hex[33];

	pthread_once(&once, fetch_md5_cb);
	if (md5_method == nullptr || EVP_Digest(text, c->args[0].v.u.s.len, digest, NULL, md5_method, NULL) != 1)
		return sqlerr_set(c->e, "0A000", "OpenSSL does not provide MD5 on this node");
	return call_return_text(c, str_hex(digest, 16, hex), 32);
}

/* bytes(a, b): both as one bytea. SQLite's || would make a text of them. */
static int join_bytes(struct call *c)
{
	int i;

	for (i = 0; i < 2; i++) {
		const char *bytes = call_text(c, i);

		buf_add(&c->text, bytes, c->args[i].v.u.s.len);
	}
	value_take_text(&c->result, &c->text);
	c->result.v.type = DQ_BLOB;
	return ERR_OK;
}

/* hex(format): only checks the second argument of encode() and decode(). */
static int check_hex(struct call *c)
{
	if (strcasecmp(call_text(c, 0), "hex") != 0)
		return sqlerr_set(c->e, "0A000", "encode and decode support only the format \"hex\"");
	return call_return_text(c, "", 0);
}

/* quote_ident(name), and identifier(name) for %I in format() */
static int identifier(struct call *c)
{
	if (c->args[0].v.type == DQ_NULL)
		return sqlerr_set(c->e, "22004", "null values cannot be formatted as an SQL identifier");
	quote_if_needed(&c->text, call_text(c, 0));
	return ERR_OK;
}

const struct function string_functions[] = {
        {"case", 2, change_case, 0},
        {"substr", 3, substring, 0},
        {"end", 3, take_end, 0},
        {"pad", 4, pad, 0},
        {"repeat", 2, repeat, 0},
        {"reverse", 1, reverse, 0},
        {"split_part", 3, split_part, 0},
        {"concat", -1, concat, FUNCTION_TAKES_NULL},
        {"identifier", 1, identifier, FUNCTION_TAKES_NULL},
        {"quote_ident", 1, identifier, 0},
        {"md5", 1, md5, 0},
        {"bytes", 2, join_bytes, 0},
        {"hex", 1, check_hex, 0},
        {NULL, 0, NULL, 0},
};
