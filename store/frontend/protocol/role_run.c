#include "store/frontend/protocol/role_run.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "store/frontend/session/role.h"
#include "store/frontend/session/session.h"

#include <assert.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PARAMS_MAX 8

static void fail(struct session *s, const char *sqlstate, const char *text, const char *hint)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s", text);
	sqlerr_hint(&e, "%s", hint);
	exec_finish(s, &e);
}

/* --- who may --- */

static bool is_super(const struct session *s)
{
	return s->is_admin || s->is_superuser;
}

/* Whoever administers the database config manages its users, but none who can do more than that: no superusers, and nobody who
 * reads the cluster's own database. */
static bool is_within_reach(const struct role *target)
{
	return target == NULL || (!target->is_superuser && target->rights[1] == RIGHT_NONE);
}

static bool is_own_password(const struct session *s, const struct role_command *c)
{
	return s->is_role && c->verb == ROLE_ALTER && c->given == ROLE_PASSWORD && strcmp(c->name, s->user) == 0;
}

static bool may(const struct session *s, const struct role_command *c)
{
	const struct role *self = s->is_role ? role_find(s->f, s->user) : NULL;

	if (is_super(s) || is_own_password(s, c))
		return true;
	if (self == NULL || self->rights[0] != RIGHT_ADMIN || !is_within_reach(role_find(s->f, c->name)))
		return false;
	return c->verb >= ROLE_GRANT ? strcmp(c->database, "config") == 0 : !c->is_superuser;
}

/* --- what is written --- */

struct role_change {
	struct session *s;
	struct role_command command; /* its texts are parameters */
	char verifier[SCRAM_VERIFIER_SIZE];
	struct dq_value params[PARAMS_MAX];
	struct work_stmt st;
};

static void add_text(struct role_change *w, const char *text)
{
	struct dq_value *v = &w->params[w->st.param_count++];

	assert(w->st.param_count <= PARAMS_MAX);
	v->type = DQ_TEXT;
	v->u.s.data = text;
	v->u.s.len = strlen(text);
}

static void add_number(struct role_change *w, bool is_given, int64_t n)
{
	struct dq_value *v = &w->params[w->st.param_count++];

	assert(w->st.param_count <= PARAMS_MAX);
	v->type = is_given ? DQ_INTEGER : DQ_NULL;
	v->u.i = n;
}

/* The limit of is_within_reach once more, in the statement itself: the user may have changed since it was read. */
#define WITHIN_REACH " AND (?2 OR (is_superuser = 0 AND mha_right = 0))"

/* Privileges on tables name a user by its rowid. SQLite would give that of a dropped user to the next one. */
#define NEW_ID "random() & 0x1fffffffffffffff | 0x2000000000000000"

static void fill_role(const struct role_command *c, const char *verifier, struct role_change *w)
{
	bool is_new = c->verb == ROLE_CREATE;

	if ((c->given & ROLE_PASSWORD) != 0 || is_new)
		add_text(w, verifier);
	else
		add_number(w, false, 0);
	add_number(w, is_new || (c->given & ROLE_LOGIN) != 0, c->can_login);
	add_number(w, is_new || (c->given & ROLE_SUPERUSER) != 0, c->is_superuser);
	add_number(w, is_new || (c->given & ROLE_LIMIT) != 0, c->connection_limit);
	add_number(w, is_new || (c->given & ROLE_UNTIL) != 0, c->valid_until_ms);
}

static void fill(const struct session *s, const struct role_command *c, const char *verifier, struct role_change *w)
{
	static const char *const grants[2][2] =
	        {{"UPDATE secret_role SET config_right = max(config_right, ?3) WHERE name = ?1" WITHIN_REACH,
	          "UPDATE secret_role SET mha_right = max(mha_right, ?3) WHERE name = ?1" WITHIN_REACH},
	         {"UPDATE secret_role SET config_right = min(config_right, ?3 - 1) WHERE name = ?1" WITHIN_REACH,
	          "UPDATE secret_role SET mha_right = min(mha_right, ?3 - 1) WHERE name = ?1" WITHIN_REACH}};

	add_text(w, c->name);
	add_number(w, true, is_super(s) || is_own_password(s, c));
	if (c->verb >= ROLE_GRANT) {
		w->st.sql = grants[c->verb == ROLE_REVOKE][strcmp(c->database, "mha") == 0];
		add_number(w, true, c->right);
	} else if (c->verb == ROLE_DROP) {
		w->st.sql = "DELETE FROM secret_role WHERE name = ?1" WITHIN_REACH;
	} else {
		fill_role(c, verifier, w);
		w->st.sql = c->verb == ROLE_ALTER
		                    ? "UPDATE secret_role SET verifier = coalesce(?3, verifier), can_login = "
		                      "coalesce(?4, can_login), "
		                      "is_superuser = coalesce(?5, is_superuser), connection_limit = coalesce(?6, "
		                      "connection_limit), "
		                      "valid_until = coalesce(?7, valid_until) WHERE name = ?1" WITHIN_REACH
		                    : "INSERT INTO secret_role (rowid, name, verifier, can_login, is_superuser, "
		                      "connection_limit, valid_until) "
		                      "SELECT " NEW_ID ", ?1, ?3, ?4, ?5, ?6, ?7 WHERE ?2 OR ?5 = 0";
	}
}

/* --- steps --- */

/* The statement is parsed again at each step: there is nothing to keep, and nothing to free when the session ends meanwhile. */
static struct role_command command_of(const struct session *s)
{
	struct role_command c;
	struct sqlerr e = SQLERR_INIT;

	if (role_parse(s->op.in.st->sql, &c, &e) != ERR_OK)
		memset(&c, 0, sizeof(c)); /* it was parsed before: cannot be */
	if (c.name[0] == '\0')
		str_copy(c.name, sizeof(c.name), s->user);
	if (strcmp(c.database, "mha") == 0 && c.right == RIGHT_ADMIN)
		c.right = RIGHT_READONLY; /* ALL */
	return c;
}

static void succeed(struct session *s)
{
	str_copy(s->op.tag, sizeof(s->op.tag), s->op.in.st->tag);
	exec_finish(s, NULL);
}

/* This node goes by the change from now on, whatever its own copy said. */
static void read_again_cb(struct session *s, const struct sqlerr *e)
{
	(void)e; /* written it is */
	succeed(s);
}

static void written(struct session *s, const struct work_result *r)
{
	struct role_command c = command_of(s);
	struct sqlerr e = SQLERR_INIT;

	if (r->error == NULL && r->changes > 0) {
		log_info("sql", "%s: user \"%s\"%s%s%s, by \"%s\"", s->op.in.st->tag, c.name, c.verb >= ROLE_GRANT ? ", " : "",
		         c.verb >= ROLE_GRANT ? right_name(c.right) : "", c.verb >= ROLE_GRANT ? " on its database" : "",
		         s->user);
		role_read(s, read_again_cb);
	} else if (r->error == NULL) {
		fail(s, "40001", "the user was modified concurrently", "Retry the statement.");
	} else if (strncmp(r->error->sqlstate, "23", 2) == 0) {
		sqlerr_set(&e, "42710", "role \"%s\" already exists", c.name);
		exec_finish(s, &e);
	} else {
		exec_finish(s, r->error);
	}
}

static void written_cb(void *arg, const struct work_result *r)
{
	struct role_change *w = arg;
	struct session *s = w->s;

	if (!r->is_last)
		return;
	if (s->phase == SESSION_READY && s->op.done != NULL && s->f->roles != NULL)
		written(s, r);
	explicit_bzero(w, sizeof(*w));
	free(w);
	session_unref(s);
}

/* The plain password goes no further than this. */
static int make_verifier(struct role_command *c, char *ret, struct sqlerr *e)
{
	struct scram_verifier v;
	struct err why = ERR_INIT;
	int rc;

	ret[0] = '\0';
	if (c->password[0] == '\0')
		return ERR_OK;
	if (scram_verifier_parse(c->password, &v, &why) == ERR_OK) {
		scram_verifier_format(&v, ret);
		return ERR_OK;
	}
	rc = scram_verifier_make(c->password, ret, &why);
	explicit_bzero(c->password, sizeof(c->password));
	if (rc == ERR_OK)
		return ERR_OK;
	sqlerr_set(e, "22023", "%s", why.text);
	sqlerr_hint(e, "Use psql's \\password command, which accepts any password.");
	return ERR_SQL;
}

static void write_change(struct session *s, const struct sqlerr *failure)
{
	struct work_for who = {.ws = &s->f->works, .db = &s->f->works.databases[1]};
	struct sqlerr e = SQLERR_INIT;

	if (failure != NULL) {
		exec_finish(s, failure);
		return;
	}

	struct role_change *w = mem_alloc(sizeof(*w));
	w->s = s;
	w->command = command_of(s);
	if (make_verifier(&w->command, w->verifier, &e) != ERR_OK) {
		free(w);
		exec_finish(s, &e);
		return;
	}
	fill(s, &w->command, w->verifier, w);
	w->st.params = w->params;
	s->refs++;
	(void)work_write(&who, &w->st, written_cb, w);
}

/* Returned. Of a password it tells only that there is one. */
static json_t *describe(const struct role_command *c)
{
	json_t *detail = json_pack("{s:s}", "name", c->name);
	char until[32] = "infinity";

	if (c->verb >= ROLE_GRANT) {
		json_object_set_new(detail, "right", json_string(right_name(c->right)));
		json_object_set_new(detail, "database", json_string(c->database));
	}
	if ((c->given & ROLE_PASSWORD) != 0)
		json_object_set_new(detail, "has_password", json_boolean(c->password[0] != '\0'));
	if ((c->given & ROLE_LOGIN) != 0)
		json_object_set_new(detail, "login", json_boolean(c->can_login));
	if ((c->given & ROLE_SUPERUSER) != 0)
		json_object_set_new(detail, "superuser", json_boolean(c->is_superuser));
	if ((c->given & ROLE_LIMIT) != 0)
		json_object_set_new(detail, "connection_limit", json_integer(c->connection_limit));
	if (c->valid_until_ms != 0)
		clock_format_wall(c->valid_until_ms, until);
	if ((c->given & ROLE_UNTIL) != 0)
		json_object_set_new(detail, "valid_until", json_string(until));
	return detail;
}

static void read_cb(struct session *s, const struct sqlerr *e)
{
	struct role_command c = command_of(s);
	bool exists = role_find(s->f, c.name) != NULL;
	struct sqlerr why = SQLERR_INIT;

	if (e != NULL) {
		exec_finish(s, e);
	} else if (!may(s, &c)) {
		fail(s, "42501", "permission denied: only administrators can manage users",
		     "Connect as a user with privilege admin on database config, or run `mha-shell user` as root on a node.");
	} else if (exists == (c.verb == ROLE_CREATE) && c.is_lenient) {
		succeed(s);
	} else if (exists == (c.verb == ROLE_CREATE)) {
		sqlerr_set(&why, exists ? "42710" : "42704", "role \"%s\" %s", c.name,
		           exists ? "already exists" : "does not exist");
		exec_finish(s, &why);
	} else if (c.verb == ROLE_DROP && s->is_role && strcmp(c.name, s->user) == 0) {
		fail(s, "55006", "the current user cannot be dropped", "Connect as another administrator.");
	} else {
		audit_begin(s, describe(&c), is_own_password(s, &c) ? AUDIT_OWN_PASSWORD : AUDIT_IMMEDIATE, write_change);
	}
}

static int check(const struct session *s, const struct role_command *c, struct sqlerr *e)
{
	/* A text that has written to mha already holds the slot that this would wait for. */
	if (s->tx == TX_EXPLICIT || (s->has_slot && s->db->is_system)) {
		sqlerr_set(e, "25001", "%s cannot run inside a transaction block", s->op.in.st->tag);
		sqlerr_hint(e, "User management is cluster-wide and not transactional. Use autocommit.");
		return ERR_SQL;
	}
	if (c->verb < ROLE_GRANT || strcmp(c->database, "config") == 0)
		return ERR_OK;
	if (strcmp(c->database, "mha") != 0)
		return sqlerr_set(e, "3D000", "database \"%s\" does not exist", c->database);
	if (c->verb == ROLE_GRANT && c->right == RIGHT_READWRITE)
		return sqlerr_set(e, "0A000", "only readonly can be granted on the system database \"mha\"");
	return ERR_OK;
}

static int parse_and_check(struct session *s, struct role_command *ret, struct sqlerr *e)
{
	TRY(role_parse(s->op.in.st->sql, ret, e));
	return check(s, ret, e);
}

void role_run(struct session *s)
{
	struct role_command c;
	struct sqlerr e = SQLERR_INIT;

	if (parse_and_check(s, &c, &e) != ERR_OK)
		exec_finish(s, &e);
	else if (s->f->roles == NULL)
		fail(s, "57P01", "the store on this node is shutting down", "");
	else
		role_read(s, read_cb);
	explicit_bzero(c.password, sizeof(c.password));
}
