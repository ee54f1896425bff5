#include "store/frontend/session/confirm.h"

#include "store/frontend/session/session.h"
#include "store/frontend/text/words.h"

#include <strings.h>

static bool is_local_read(const struct session *s, const struct statement *st)
{
	const struct shadow_info *info = &st->info;

	if (!info->is_readonly || info->has_effects || (info->uses & USES_NEXTVAL) != 0 || statement_needs_slot(st))
		return false;
	return exec_who(s).is_stale;
}

static bool shows_events(const struct statement *st)
{
	char name[64];

	words_shown_name(st->sql, name, sizeof(name));
	return strcasecmp(name, "mha.events") == 0;
}

/* It changes nothing outside the session, and learns nothing from the leader. */
static bool is_harmless(const struct session *s, const struct statement *st)
{
	switch (st->kind) {
	case STATEMENT_SQL:
		return is_local_read(s, st);
	case STATEMENT_SHOW:
		return !shows_events(st);
	case STATEMENT_EMPTY:
	case STATEMENT_SET:
	case STATEMENT_RESET:
	case STATEMENT_DISCARD:
	case STATEMENT_DEALLOCATE:
	case STATEMENT_UNLISTEN:
		return true;
	default:
		return false;
	}
}

static void waited_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (!r->is_last)
		return;
	s->op.work = nullptr;
	if (r->error != nullptr)
		exec_fail_work(s, r);
	else
		s->confirmed_cb(s);
}

/* Work for the leader is held back until the confirmation (struct work_for), so an empty query waits for it. */
void confirm_statement(struct session *s, void (*cb)(struct session *s))
{
	static const struct work_stmt nothing = {.sql = WORK_EMPTY_QUERY, .is_readonly = true, .returns_rows = true};
	struct work_for who;

	if (!s->is_unconfirmed || is_harmless(s, s->op.in.st)) {
		cb(s);
		return;
	}
	who = exec_who(s);
	who.is_stale = false;
	s->confirmed_cb = cb;
	s->op.work = work_read(&who, &nothing, waited_cb, s);
}
