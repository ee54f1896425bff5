#include "core/api/request/postpone.h"

#include "core/api/api.h"
#include "core/api/request/waiting.h"
#include "core/base/clock.h"

#include <stdlib.h>
#include <string.h>

#define POSTPONE_MS 5000 /* an election takes one or two seconds; longer, and there is no majority */

struct postponed {
	struct control *c;
	struct waiting waiting;
};

struct postponed *postponed_new(struct control *c)
{
	struct postponed *p = mem_alloc(sizeof *p);

	p->c = c;
	return p;
}

void postponed_free(struct postponed *p)
{
	free(p);
}

bool postpone(struct postponed *p, struct http_request *r)
{
	/* Who only looks wants to know how things are now. */
	return strcmp(http_method(r), "POST") == 0 && clock_now_ms() - http_since_ms(r) <= POSTPONE_MS &&
	       waiting_add(&p->waiting, r);
}

static void serve_again(struct control *c, struct http_request *r)
{
	api_request(c, r);
}

void postponed_tick(struct postponed *p)
{
	waiting_serve(&p->waiting, p->c, serve_again); /* each one finds its way again, or comes back here */
}
