#include "store/frontend/ddl/grant_plan.h"

#include "core/base/try.h"
#include "store/frontend/ddl/sequence.h"
#include "store/frontend/pg/overrun.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/token_step.h"

#include <stdcountof.h>
#include <strings.h>

static int refuse_sequence(struct planner *p)
{
	return planner_refuse(p, "a privilege on a sequence", "INSERT on a table includes the use of its sequence.");
}

/* The kind of object comes first, because it decides which privileges exist. */
static int check_object_kind(struct planner *p)
{
	struct words w = p->w;

	(void)words_seek(&w, "ON");
	words_next(&w);
	if (words_eat(&w, "ALL TABLES") || words_eat(&w, "TABLE"))
		return ERR_OK;

	bool is_all = words_eat(&w, "ALL");
	struct token kind = words_skip(&w);
	if (!is_all && (w.t.kind == TOKEN_SYMBOL || token_is_word(&w.t, "TO") || token_is_word(&w.t, "FROM")))
		return ERR_OK;
	if (token_is_word(&kind, "SEQUENCE") || token_is_word(&kind, "SEQUENCES"))
		return refuse_sequence(p);
	if (token_is_word(&kind, "SCHEMA"))
		return planner_refuse(p, "a privilege on a schema",
		                      "Every user may use the schema public. To create tables, a user needs readwrite on the "
		                      "database.");
	if (w.t.kind == TOKEN_END)
		return ERR_OK; /* a syntax error follows */
	return planner_refuse(p, planner_format(p, "%s ON %.*s", p->out->tag, (int)kind.len, kind.at),
	                      "Databases, tables and views have privileges.");
}

static int read_privilege(struct planner *p, bool is_grant, unsigned *privileges)
{
	static const char *const of_owners[] = {"REFERENCES", "TRIGGER", "MAINTAIN"};
	static const char *const of_databases[] = {"readonly", "readwrite", "admin"};
	const struct token t = p->w.t;

	if (token_is_one_of(&t, of_databases, countof(of_databases))) {
		sqlerr_set(p->e, "0LP01", "privilege %.*s applies to a database, not to a table", (int)t.len, t.at);
		sqlerr_hint(p->e, "Tables have SELECT, INSERT, UPDATE, DELETE and TRUNCATE.");
		return ERR_SQL;
	}
	if (grant_privilege(&t) == 0 && !token_is_one_of(&t, of_owners, countof(of_owners)))
		return planner_syntax_error(p);
	if (grant_privilege(&t) == 0 && is_grant) /* nobody has it, so it can be revoked */
		return planner_refuse(p, planner_format(p, "privilege %.*s", (int)t.len, t.at),
		                      "Schema changes need readwrite on the database.");
	*privileges |= grant_privilege(&t);
	words_next(&p->w);
	return ERR_OK;
}

static int read_privileges(struct planner *p, bool is_grant, unsigned *ret)
{
	if (planner_eat(p, "ALL")) {
		(void)planner_eat(p, "PRIVILEGES");
		*ret = PRIVILEGE_ALL;
	} else {
		do
			TRY(read_privilege(p, is_grant, ret));
		while (planner_eat_symbol(p, ','));
	}
	if (token_is_symbol(&p->w.t, '('))
		return planner_refuse(p, "a privilege on columns", "Move those columns to a table of their own.");
	return planner_eat(p, "ON") ? ERR_OK : planner_syntax_error(p);
}

static int read_all_tables(struct planner *p, json_t *tables)
{
	const json_t *object;
	size_t i;

	do {
		const char *schema = planner_name(p);

		if (schema == nullptr)
			return ERR_SQL;
		if (strcasecmp(schema, "public") != 0)
			return sqlerr_set(p->e, "3F000", "schema \"%s\" does not exist or has no privileges", schema);
	} while (planner_eat_symbol(p, ','));

	json_array_foreach(p->objects, i, object) {
		if (!def_is(object, "type", "trigger") && needs_is_grantable(p->in->shadow, def_text(object, "name")))
			json_array_append(tables, json_object_get(object, "name"));
	}
	return ERR_OK;
}

static int read_table(struct planner *p, json_t *tables)
{
	const char *name = planner_object_name(p);

	if (name == nullptr)
		return ERR_SQL;
	if (planner_find(p, name) == nullptr && sequence_exists(p, name))
		return refuse_sequence(p);

	const json_t *object = planner_require(p, name, def_is(planner_find(p, name), "type", "view") ? "view" : "table");
	if (object == nullptr)
		return ERR_SQL;
	if (!needs_is_grantable(p->in->shadow, name))
		return planner_refuse(p, planner_format(p, "a privilege on \"%s\"", name),
		                      "It is internal, or shows the contents of other tables.");
	json_array_append(tables, json_object_get(object, "name"));
	return overrun_check(p->e);
}

static int read_tables(struct planner *p, json_t *tables)
{
	if (planner_eat(p, "ALL TABLES IN SCHEMA"))
		return read_all_tables(p, tables);
	(void)planner_eat(p, "TABLE");
	do
		TRY(read_table(p, tables));
	while (planner_eat_symbol(p, ','));
	return ERR_OK;
}

/* A user's name is folded in both dialects, as in CREATE USER. */
static int read_user(struct planner *p, bool is_grant, json_t *users)
{
	if (planner_eat(p, "PUBLIC")) /* it has nothing to revoke */
		return is_grant ? planner_refuse(p, "a privilege for PUBLIC", "Name the users.") : ERR_OK;
	if (planner_eat(p, "CURRENT_USER") || planner_eat(p, "SESSION_USER") || planner_eat(p, "CURRENT_ROLE")) {
		json_array_append_new(users, json_string(GRANT_PLAN_SELF));
		return ERR_OK;
	}
	(void)planner_eat(p, "GROUP");
	if (!token_is_name(&p->w.t) || (p->w.t.kind == TOKEN_QUOTED && p->w.t.len == 2))
		return planner_syntax_error(p);
	json_array_append_new(users, def_name(&p->w.t, true));
	words_next(&p->w);
	return ERR_OK;
}

static int refuse_grant_option(struct planner *p)
{
	return planner_refuse(p, "the GRANT OPTION", "Users with admin on the database can grant privileges.");
}

static int plan(struct planner *p, bool is_grant)
{
	json_t *tables = planner_keep(p, json_array()), *users = planner_keep(p, json_array());
	unsigned privileges = 0;

	if (planner_eat(p, "GRANT OPTION FOR"))
		return refuse_grant_option(p);
	TRY(check_object_kind(p));
	TRY(read_privileges(p, is_grant, &privileges));
	TRY(read_tables(p, tables));
	if (!planner_eat(p, is_grant ? "TO" : "FROM"))
		return planner_syntax_error(p);
	do
		TRY(read_user(p, is_grant, users));
	while (planner_eat_symbol(p, ','));
	if (planner_eat(p, "WITH GRANT OPTION"))
		return refuse_grant_option(p);
	if (!is_grant)
		(void)planner_eat_cascade(p); /* no privilege depends on another */

	for (size_t i = 0; i < json_array_size(tables); i++)
		if (!str_is_utf8(json_string_value(json_array_get(tables, i))))
			return sqlerr_set(p->e, "22021", "the name of a table is not valid UTF-8: rename it first");
	p->out->grant = json_pack("{s:b, s:i, s:o, s:O}", "is_grant", is_grant, "privileges", (int)privileges, "tables",
	                          json_deep_copy(tables), "users", users);
	return ERR_OK;
}

int grant_plan_grant(struct planner *p)
{
	return plan(p, true);
}

int grant_plan_revoke(struct planner *p)
{
	return plan(p, false);
}
