#include "store/frontend/session/granting.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "store/frontend/ddl/grant_plan.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/quote.h"

#include <stdlib.h>
#include <string.h>

static const char *user_at(const struct session *s, size_t index)
{
	const char *name = json_string_value(json_array_get(json_object_get(s->op.in.st->info.grant, "users"), index));

	return name != nullptr && strcmp(name, GRANT_PLAN_SELF) == 0 ? s->user : name;
}

static int write_sql(struct session *s, struct sqlerr *e)
{
	json_auto_t *change = json_deep_copy(s->op.in.st->info.grant), *ids = json_array();
	const char *name;

	for (size_t i = 0; (name = user_at(s, i)) != nullptr; i++) {
		const struct role *role = role_find(s->f, name);

		if (role == nullptr)
			return sqlerr_set(e, "42704", "role \"%s\" does not exist", name);
		json_array_append_new(ids, json_integer(role->id));
	}
	json_object_del(change, "users");
	json_object_set(change, "ids", ids);

	AUTO(free_local) char *argument = json_dumps(change, JSON_COMPACT);
	if (argument == nullptr)
		return sqlerr_set(e, "53200", "out of memory");
	buf_clear(&s->own_sql);
	buf_puts(&s->own_sql, "SELECT 1 WHERE mha_grant(");
	quote_text(&s->own_sql, argument);
	buf_puts(&s->own_sql, ") IS NOT NULL");
	s->op.sql = s->own_sql.data;
	return ERR_OK;
}

static void audit(struct session *s, const struct sqlerr *e)
{
	const json_t *change = s->op.in.st->info.grant;
	AUTO(buf_done) struct buf privileges = {};
	const char *name;

	if (e != nullptr) {
		exec_finish(s, e);
		return;
	}

	json_t *users = json_array();
	for (size_t i = 0; (name = user_at(s, i)) != nullptr; i++)
		json_array_append_new(users, json_string(name));
	buf_puts(&privileges, "");
	grant_put_names(&privileges, (unsigned)object_number(change, "privileges"), ",");
	audit_begin(s,
	            json_pack("{s:s, s:o, s:o}", "right", privileges.data, "tables",
	                      json_deep_copy(json_object_get(change, "tables")), "names", users),
	            AUDIT_IN_TRANSACTION, s->granted_cb);
}

static void users_read_cb(struct session *s, const struct sqlerr *failure)
{
	struct sqlerr e = SQLERR_INIT;

	if (failure != nullptr)
		exec_finish(s, failure);
	else if (write_sql(s, &e) != ERR_OK)
		exec_finish(s, &e);
	else if (json_is_true(json_object_get(s->op.in.st->info.grant, "is_grant")))
		feature_require(s, TABLE_PRIVILEGES_SCHEMA, audit);
	else
		audit(s, nullptr);
}

void granting_start(struct session *s, void (*run)(struct session *s, const struct sqlerr *e))
{
	struct sqlerr e = SQLERR_INIT;

	s->granted_cb = run;
	if (s->f->roles != nullptr) {
		role_read(s, users_read_cb);
		return;
	}
	sqlerr_set(&e, "57P01", "the store on this node is shutting down");
	exec_finish(s, &e);
}
