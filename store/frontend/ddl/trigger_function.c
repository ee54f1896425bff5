#include "store/frontend/ddl/trigger_function.h"

#define FUNCTION_VIEW "_mha_function_%s"

static int refuse(struct planner *p)
{
	return planner_refuse(p, p->out->tag, "The store runs no user-defined functions. Use a PostgreSQL group.");
}

/* name [()]; NULL: an error. */
static const char *read_name(struct planner *p)
{
	const char *name = planner_object_name(p);

	if (name == NULL || !planner_eat_symbol(p, '(') || planner_eat_symbol(p, ')'))
		return name;
	refuse(p);
	return NULL;
}

static json_t *find(struct planner *p, const char *name)
{
	return planner_find_note(p, planner_format(p, FUNCTION_VIEW, name));
}

static int fail_missing(struct planner *p, const char *name)
{
	return sqlerr_set(p->e, "42883", "function %s() does not exist", name);
}

static int create(struct planner *p, bool may_replace)
{
	const char *name = read_name(p);
	json_t *note = planner_keep(p, json_object());

	if (name == NULL)
		return ERR_SQL;
	if (!p->in->is_postgresql || !planner_eat(p, "RETURNS trigger"))
		return refuse(p);
	(void)planner_eat(p, "LANGUAGE plpgsql");
	if (!planner_eat(p, "AS") || p->w.t.kind != TOKEN_STRING)
		return refuse(p);
	json_object_set_new(note, "body", def_name(&p->w.t, false));
	words_next(&p->w);
	(void)planner_eat(p, "LANGUAGE plpgsql");
	if (!may_replace && find(p, name) != NULL)
		return sqlerr_set(p->e, "42723", "function \"%s\" already exists", name);
	return planner_store_note(p, planner_format(p, FUNCTION_VIEW, name), note);
}

int trigger_function_create(struct planner *p)
{
	return create(p, false);
}

int trigger_function_replace(struct planner *p)
{
	return create(p, true);
}

int trigger_function_alter(struct planner *p)
{
	const char *name = read_name(p);

	if (name == NULL)
		return ERR_SQL;
	if (find(p, name) == NULL)
		return fail_missing(p, name);
	return planner_eat_owner(p) ? ERR_OK : refuse(p);
}

int trigger_function_drop(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF EXISTS");
	const char *name = read_name(p);

	if (name == NULL)
		return ERR_SQL;
	(void)planner_eat_cascade(p); /* nothing can depend on it */
	if (find(p, name) == NULL)
		return is_optional ? ERR_OK : fail_missing(p, name);
	planner_drop(p, find(p, name));
	return ERR_OK;
}
