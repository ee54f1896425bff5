#include "core/config/mapping.h"

#include "core/os/subnet.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAIRS_MAX 64

struct pair {
	struct subnet from, to;
};

static bool read_subnet(const char *text, size_t len, struct subnet *ret)
{
	char word[SUBNET_TEXT_BYTES];

	return snprintf(word, sizeof word, "%.*s", (int)len, text) < (int)sizeof word && subnet_parse(word, ret);
}

static bool is_single(const struct subnet *s)
{
	return s->bits == subnet_max_bits(s->family);
}

static void write_subnet(struct buf *out, const struct subnet *s, bool has_bits)
{
	char address[INET6_ADDRSTRLEN];

	buf_puts(out, inet_ntop(s->family, s->ip, address, sizeof address));
	if (has_bits)
		buf_printf(out, "/%u", s->bits);
}

static bool contains(const struct subnet *net, struct subnet s)
{
	subnet_set_host_bits(&s, net->bits, false);
	return s.family == net->family && s.bits >= net->bits && memcmp(s.ip, net->ip, sizeof s.ip) == 0;
}

static bool read_pair(const char *text, size_t len, struct pair *ret)
{
	size_t left = strcspn(text, "=");

	if (left >= len || !read_subnet(text, left, &ret->from) || !read_subnet(text + left + 1, len - left - 1, &ret->to))
		return false;
	return contains(&ret->from, ret->from) && contains(&ret->to, ret->to) && ret->from.family == ret->to.family &&
	       is_single(&ret->from) == is_single(&ret->to) && ret->from.bits > 0 && ret->to.bits > 0;
}

/* The longest prefix comes first. */
static int compare_pairs(const void *first, const void *second)
{
	const struct pair *a = first, *b = second;

	if (a->from.bits != b->from.bits)
		return a->from.bits > b->from.bits ? -1 : 1;
	return memcmp(a->from.ip, b->from.ip, sizeof a->from.ip);
}

int mapping_parse(const char *pairs, bool is_clone, struct buf *out, struct err *e)
{
	struct pair list[PAIRS_MAX];
	size_t count = 0;

	for (const char *at = pairs; count == 0 || *at != '\0'; at += strspn(at, " ,")) {
		size_t len = strcspn(at, " ,");

		if (count == PAIRS_MAX)
			return err_set(e, ERR_INVAL, "a mapping has at most %d pairs", PAIRS_MAX);
		if (!read_pair(at, len, &list[count]))
			return err_set(e, ERR_INVAL,
			               "\"%.*s\" is not OLD=NEW with two addresses or two subnets of one IP version, such as "
			               "10.0.0.0/24=10.9.0.0/24",
			               (int)len, at);
		for (size_t i = 0; i < count; i++)
			if (compare_pairs(&list[i], &list[count]) == 0)
				return err_set(e, ERR_INVAL, "%.*s is mapped twice", (int)strcspn(at, "="), at);
		count++;
		at += len;
	}
	qsort(list, count, sizeof list[0], compare_pairs);
	if (is_clone)
		buf_puts(out, MAPPING_CLONE " ");
	for (size_t i = 0; i < count; i++) {
		write_subnet(out, &list[i].from, !is_single(&list[i].from));
		buf_puts(out, "=");
		write_subnet(out, &list[i].to, !is_single(&list[i].to));
		buf_puts(out, i + 1 < count ? " " : ";");
	}
	return ERR_OK;
}

static bool move_subnet(const struct pair *p, struct subnet *s)
{
	struct subnet zero = {.family = s->family, .bits = p->to.bits}, moved = *s;

	if (moved.bits == p->from.bits)
		moved.bits = p->to.bits;
	for (size_t i = 0; i < sizeof moved.ip; i++)
		moved.ip[i] ^= p->from.ip[i];
	if (!contains(&zero, moved))
		return false;
	for (size_t i = 0; i < sizeof moved.ip; i++)
		moved.ip[i] |= p->to.ip[i];
	*s = moved;
	return true;
}

static bool map_subnet(const char *history, struct subnet *s)
{
	bool is_moved = false;
	struct pair p;

	for (const char *at = history; *at != '\0'; at += strspn(at, " ;")) {
		size_t len = strcspn(at, " ;");

		if (read_pair(at, len, &p) && contains(&p.from, *s)) {
			is_moved |= move_subnet(&p, s);
			len = strcspn(at, ";");
		}
		at += len;
	}
	return is_moved;
}

/* The length of the address or subnet of these characters that text begins with; 0: there is none. */
static size_t scan(const char *text, const char *characters, struct subnet *ret)
{
	size_t len = strspn(text, characters), full = len;

	if (text[len] == '/')
		full += 1 + strspn(text + len + 1, "0123456789");
	if (len == 0 || isalnum((unsigned char)text[len]))
		return 0;
	if (read_subnet(text, full, ret))
		return full;
	return read_subnet(text, len, ret) ? len : 0;
}

char *mapping_apply(const char *history, const char *text)
{
	struct buf out = {0};

	for (const char *at = text; *at != '\0';) {
		struct subnet s = {0};
		size_t len = scan(at, "0123456789abcdefABCDEF:.", &s);

		if (len == 0)
			len = scan(at, "0123456789.", &s); /* before a port */
		if (len > 0 && map_subnet(history, &s)) {
			write_subnet(&out, &s, memchr(at, '/', len) != NULL);
		} else {
			while (isalnum((unsigned char)at[len]) || at[len] == '.')
				len++;
			if (len == 0)
				len = strncmp(at, "\\t", 2) == 0 ? 2 : 1; /* a tab in JSON or YAML */
			buf_add(&out, at, len);
		}
		at += len;
	}
	return out.data != NULL ? out.data : mem_strdup("");
}

const char *mapping_last(const char *history)
{
	const char *end;

	while ((end = strchr(history, ';')) != NULL && end[1] != '\0')
		history = end + 1;
	return history;
}
