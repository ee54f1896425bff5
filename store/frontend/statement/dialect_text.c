/* The new text of a statement, and where each piece of it came from. */
#include "store/frontend/statement/dialect_internal.h"

#include <stdlib.h>
#include <string.h>

static void note_place(struct dialect *d, size_t from)
{
	const struct dialect_place *last = d->place_count > 0 ? &d->places[d->place_count - 1] : NULL;
	struct dialect_place place = {d->sql.len, from};

	if (last != NULL && last->to <= place.to && from >= last->from && from - last->from == place.to - last->to)
		return;
	if ((d->place_count & (d->place_count - 1)) == 0) /* a power of two: full */
		d->places = mem_resize(d->places, (d->place_count > 0 ? d->place_count * 2 : 1) * sizeof(*d->places));
	/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): 0 counts as full */
	d->places[d->place_count++] = place;
}

void pass_put(struct pass *p, const char *from, const char *text, size_t len)
{
	note_place(p->d, (size_t)(from - p->base));
	buf_add(&p->d->sql, text, len);
}

void pass_cut(struct pass *p, size_t at)
{
	p->d->sql.len = at;
	while (p->d->place_count > 0 && p->d->places[p->d->place_count - 1].to > at)
		p->d->place_count--;
}

void pass_insert(struct pass *p, size_t at, const char *text)
{
	struct buf *b = &p->d->sql;
	size_t n = strlen(text), old = b->len, i;

	buf_add(b, text, n); /* room; its bytes are moved in front */
	memmove(b->data + at + n, b->data + at, old - at);
	memcpy(b->data + at, text, n);
	for (i = p->d->place_count; i > 0 && p->d->places[i - 1].to >= at; i--)
		p->d->places[i - 1].to += n;
}

size_t dialect_origin(const struct dialect *d, size_t offset)
{
	size_t low = 0, high = d->place_count, from;

	while (low < high) { /* the last place at or before the offset */
		size_t middle = (low + high) / 2;

		if (d->places[middle].to <= offset)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == 0)
		return d->place_count > 0 ? d->places[0].from : 0;
	from = d->places[low - 1].from + (offset - d->places[low - 1].to);
	if (low < d->place_count && from > d->places[low].from && d->places[low].from >= d->places[low - 1].from)
		from = d->places[low].from;
	return from < d->size ? from : d->size;
}

void dialect_done(struct dialect *d)
{
	buf_done(&d->sql);
	free(d->places);
	memset(d, 0, sizeof(*d));
}
