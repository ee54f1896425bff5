#include "store/frontend/protocol/startup.h"

#include "core/base/try.h"
#include "core/config/client_tls.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/limit.h"
#include "store/frontend/protocol/login.h"
#include "store/frontend/protocol/plaintext.h"
#include "store/frontend/protocol/sql_tls.h"

#include <ctype.h>
#include <string.h>

#define CONTROL_NAME "mha-control"

static void refuse(struct session *s, const char *sqlstate, const char *text)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s", text);
	session_end(s, &e);
}

/* --- the greeting --- */

static void greet(struct session *s)
{
	size_t start = msg_begin(&s->out, 'R');

	msg_put_i32(&s->out, 0); /* authenticated */
	msg_end(&s->out, start);
	settings_begin(&s->settings);
	settings_report(&s->settings, &s->out);
	if (s->is_unconfirmed)
		msg_put_parameter_status(&s->out, SETTING_UNCONFIRMED, "on");
	start = msg_begin(&s->out, 'K');
	msg_put_i32(&s->out, s->pid);
	msg_put_i32(&s->out, s->secret);
	msg_end(&s->out, start);
	session_timer_stop(s);
	s->phase = SESSION_READY;
	session_ready(s);
	session_resume(s);
}

/* --- the startup packet --- */

static struct database *find_database(struct frontend *f, const char *name)
{
	size_t i;

	for (i = 0; i < sizeof(f->works.databases) / sizeof(f->works.databases[0]); i++)
		if (strcmp(f->works.databases[i].name, name) == 0)
			return &f->works.databases[i];
	return NULL;
}

/* The next word of `options`; a backslash takes what follows it as it is. False at the end. */
static bool next_word(const char **at, char *dst, size_t cap)
{
	const char *p = *at;
	size_t len = 0;

	while (isspace((unsigned char)*p))
		p++;
	if (*p == '\0')
		return false;
	for (; *p != '\0' && !isspace((unsigned char)*p); p++) {
		p += *p == '\\' && p[1] != '\0';
		if (len + 1 < cap)
			dst[len++] = *p;
	}
	dst[len] = '\0';
	*at = p;
	return true;
}

/* Settings in the notations of PostgreSQL's command line: -c name=value, -cname=value, --name=value. */
static int take_options(struct session *s, const char *options, struct sqlerr *e)
{
	char word[4 * SETTING_SIZE], *name, *value, *p;
	bool is_reported;

	while (next_word(&options, word, sizeof(word))) {
		bool is_setting = strncmp(word, "-c", 2) == 0 || strncmp(word, "--", 2) == 0;

		name = strcmp(word, "-c") == 0 && next_word(&options, word, sizeof(word)) ? word : word + 2;
		value = is_setting ? strchr(name, '=') : NULL;
		if (value == NULL) {
			sqlerr_set(e, "42601", "startup option \"%.64s\" is not supported", word);
			sqlerr_hint(e, "Use -c name=value or --name=value.");
			return ERR_SQL;
		}
		*value++ = '\0';
		/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): name ends where value began */
		for (p = name; *p != '\0'; p++)
			*p = *p == '-' ? '_' : *p;
		if (settings_set(&s->settings, name, value, &is_reported, e) != ERR_OK)
			return ERR_SQL;
	}
	return ERR_OK;
}

/* One name and value. False when the session has ended over it. */
static bool take_parameter(struct session *s, const char *name, const char *value, const char **ret_database)
{
	struct sqlerr e = SQLERR_INIT;
	bool is_reported;
	int rc = ERR_OK;

	if (strcmp(name, "user") == 0) {
		str_copy(s->user, sizeof(s->user), value);
	} else if (strcmp(name, "database") == 0) {
		*ret_database = value;
	} else if (strcmp(name, "replication") == 0) {
		refuse(s, "0A000", "replication connections are not supported by the store");
		return false;
	} else if (strcmp(name, "options") == 0) {
		rc = take_options(s, value, &e);
	} else if (strncmp(name, "_pq_.", 5) != 0) {
		rc = settings_set(&s->settings, name, value, &is_reported, &e);
	}
	if (rc != ERR_OK)
		session_end(s, &e);
	return rc == ERR_OK;
}

static int set_identity(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;
	bool is_reported;

	/* The control process: the same user, over the unix socket (store/admin/admin.h). */
	s->is_control =
	        s->is_unix && s->is_own_user && strcmp(settings_get(&s->settings, "application_name"), CONTROL_NAME) == 0;
	TRY(settings_set(&s->settings, "session_authorization", s->user, &is_reported, &e));
	return settings_set(&s->settings, "is_superuser", s->is_admin ? "on" : "off", &is_reported, &e);
}

static void begin(struct session *s, struct msg_in *m)
{
	const char *database = NULL, *name;
	struct sqlerr e = SQLERR_INIT;

	while (m->len > 1 && !m->is_bad) {
		name = msg_get_string(m);
		if (name[0] == '\0')
			break;
		if (!take_parameter(s, name, msg_get_string(m), &database))
			return;
	}
	if (m->is_bad || s->user[0] == '\0') {
		refuse(s, m->is_bad ? "08P01" : "28000",
		       m->is_bad ? "invalid startup packet: unexpected end of data"
		                 : "no user name specified in startup packet");
		return;
	}
	if (s->f->config->sql.tls == SQL_TLS_REQUIRED && plaintext_refuse(s, "sql: tls in node.yaml"))
		return;
	if (database == NULL || database[0] == '\0')
		database = s->user;
	s->db = find_database(s->f, database);
	if (s->db == NULL) {
		sqlerr_set(&e, "3D000",
		           "database \"%.64s\" does not exist: connect to \"config\" or to the system database \"mha\"",
		           database);
		session_end(s, &e);
		return;
	}
	if (set_identity(s) != ERR_OK)
		refuse(s, "28000", "invalid user name");
	if (s->phase >= SESSION_ENDING)
		return;
	if (s->admission == ADMISSION_EXCESS && !s->is_control) {
		admission_explain(s->f, &e);
		session_end(s, &e);
		return;
	}
	s->is_busy = true;
	session_timer_stop(s); /* what follows has limits of its own */
	login_start(s, greet);
}

/* CancelRequest: no answer, whatever it does. */
static void cancel(struct session *s, struct msg_in *m)
{
	int32_t pid = msg_get_i32(m), secret = msg_get_i32(m);
	struct session *other, *found = NULL;

	TAILQ_FOREACH(other, &s->f->sessions, link)
	if (!m->is_bad && other->phase == SESSION_READY && other->pid == pid && other->secret == secret)
		found = other;
	session_close(s);
	if (found != NULL)
		limit_cancel(found, LIMIT_CANCEL_USER);
}

void startup_handle(struct session *s, struct msg_in *m)
{
	int32_t code = msg_get_i32(m);

	if (code == MSG_SSL && sql_tls_accept(s))
		return;
	if (code == MSG_SSL || code == MSG_GSSENC) {
		buf_add(&s->out, "N", 1);
		session_flush(s);
	} else if (code == MSG_CANCEL) {
		cancel(s, m);
	} else if (code == MSG_STARTUP_V3) {
		begin(s, m);
	} else {
		refuse(s, "0A000", "unsupported frontend protocol: use version 3.0");
	}
}
