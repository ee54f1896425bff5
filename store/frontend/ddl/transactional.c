#include "store/frontend/ddl/transactional.h"

#include "store/frontend/text/grant.h"

#include <stdcountof.h>

/* Even an empty script holds the writer's slot until its transaction ends, which excludes all that any mode excludes from
 * other transactions. */
int transactional_lock(struct planner *p)
{
	static const char *const modes[] = {"ACCESS SHARE",        "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE",
	                                    "SHARE ROW EXCLUSIVE", "SHARE",     "EXCLUSIVE",     "ACCESS EXCLUSIVE"};
	size_t count = countof(modes), i;
	const json_t *names;

	(void)planner_eat(p, "TABLE");
	names = planner_object_names(p);
	for (i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		const json_t *object = planner_find(p, name); /* in any case, as in a query */

		if (planner_require(p, object != NULL ? def_text(object, "name") : name, "table") == NULL)
			return ERR_SQL;
		needs_add(&p->out->needs, p->in->shadow, def_text(object, "name"),
		          PRIVILEGE_UPDATE | PRIVILEGE_DELETE | PRIVILEGE_TRUNCATE); /* as for PostgreSQL's strongest mode */
	}
	if (names == NULL)
		return ERR_SQL;
	p->out->needs.is_complete = p->out->needs.takes_any = true;
	if (planner_eat(p, "IN")) {
		for (i = 0; i < count && !planner_eat(p, modes[i]);)
			i++;
		if (i == count || !planner_eat(p, "MODE"))
			return planner_syntax_error(p);
	}
	p->out->is_nowait = planner_eat(p, "NOWAIT");
	return ERR_OK;
}

/* name NULL: all that are deferrable. */
static int check_constraints(struct planner *p, const char *name, bool defers)
{
	bool is_found = name == NULL;
	json_t *object, *part;
	size_t i, k;

	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		const json_t *parts = def_is(object, "type", "table") ? json_object_get(planner_def(object), "parts") : NULL;

		for (k = 0; (part = json_array_get(parts, k)) != NULL; k++) {
			if (name != NULL ? !def_is(part, "name", name) : json_object_get(part, "deferrable") == NULL)
				continue;
			is_found = true;
			if (defers && json_object_get(part, "deferred") == NULL)
				return planner_refuse(p,
				                      planner_format(p, "deferring constraint \"%s\"", def_text(part, "name")),
				                      "Declare the foreign key DEFERRABLE INITIALLY DEFERRED.");
		}
	}
	return is_found ? ERR_OK : sqlerr_set(p->e, "42704", "constraint \"%s\" does not exist", name);
}

/* IMMEDIATE checks what is pending now. A later violation of a deferred key still fails the COMMIT, not its statement. */
int transactional_set_constraints(struct planner *p)
{
	bool is_all = planner_eat(p, "ALL"), defers;
	const json_t *names = is_all ? NULL : planner_object_names(p);
	size_t i;

	if (!is_all && names == NULL)
		return ERR_SQL;
	p->out->needs.is_complete = true;
	defers = planner_eat(p, "DEFERRED");
	if (!defers && !planner_eat(p, "IMMEDIATE"))
		return planner_syntax_error(p);
	if (!defers)
		planner_step(p, "deferred", NULL, NULL);
	for (i = 0; i < json_array_size(names); i++)
		if (check_constraints(p, json_string_value(json_array_get(names, i)), defers) != ERR_OK)
			return ERR_SQL;
	return is_all ? check_constraints(p, NULL, defers) : ERR_OK;
}
