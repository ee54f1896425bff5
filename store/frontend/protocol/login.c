#include "store/frontend/protocol/login.h"

#include "core/base/clock.h"
#include "core/base/random.h"
#include "core/config/client_tls.h"
#include "core/crypto/base64.h"
#include "core/crypto/scram.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/login_log.h"
#include "store/frontend/protocol/plaintext.h"
#include "store/frontend/protocol/sql_tls.h"
#include "store/frontend/session/role.h"

#include <stdlib.h>
#include <string.h>

#define NONCE_BYTES 18
#define LOGIN_MS    60000 /* for the whole exchange, its wait for others included */
#define REGRET_MS   500   /* before a wrong password is answered */

#define SASL_BEGIN    10
#define SASL_CONTINUE 11
#define SASL_FINAL    12

struct login {
	struct scram scram;
	char verifier[SCRAM_VERIFIER_SIZE]; /* that the password is checked with; "": the user had none */
	bool has_begun;
	bool is_unknown; /* asked all the same: nobody can tell which names exist */
	void (*welcome)(struct session *s);
};

void login_drop(struct session *s)
{
	role_forget(s);
	if (s->login == NULL)
		return;
	explicit_bzero(s->login, sizeof(*s->login));
	free(s->login);
	s->login = NULL;
}

/* --- the end --- */

static void refuse(struct session *s, const char *sqlstate, const char *text)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s for user \"%s\"", text, s->user);
	session_end(s, &e);
}

static void tell_failure(struct session *s)
{
	refuse(s, "28P01", "password authentication failed");
}

/* The password may be newer than the local copy, so the client must not give up. */
static void tell_doubt(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, "57P03",
	           "password authentication failed for user \"%s\" against this node's copy of the users, which may be "
	           "outdated",
	           s->user);
	sqlerr_hint(&e, "If the user or the password is new, retry when the node has reached the store's leader.");
	session_end(s, &e);
}

/* Whether the leader's last answer has the password that the login was checked with. */
static bool is_verifier_current(const struct session *s)
{
	const struct role *role = role_find(s->f, s->user);

	return strcmp(s->login->verifier, role != nullptr ? role->verifier : "") == 0;
}

static void failure_checked_cb(struct session *s, const struct sqlerr *e)
{
	session_timer_start(s, REGRET_MS, e == nullptr && is_verifier_current(s) ? tell_failure : tell_doubt);
}

/* The client learns that it failed, and nothing else; the log says why. */
static void fail(struct session *s, const char *why)
{
	login_log_failure(s, why);
	s->is_busy = true;
	if (!s->is_unconfirmed)
		session_timer_start(s, REGRET_MS, tell_failure);
	else if (s->f->roles != nullptr && role_expects_leader(s->f))
		role_read(s, failure_checked_cb);
	else
		session_timer_start(s, REGRET_MS, tell_doubt);
}

static bool is_expired(const struct role *role)
{
	return role->valid_until_ms != 0 && clock_wall_ms() >= role->valid_until_ms;
}

/* Of a session to which role_apply has given its privileges. */
static bool has_privileges(const struct session *s)
{
	return s->right != RIGHT_NONE || s->table_privileges != 0;
}

/* The same checks as at a login, apart from the password itself. */
static bool admits(struct session *s, const struct role *role)
{
	if (role == nullptr || role->verifier[0] == '\0' || !role->can_login || is_expired(role))
		return false;
	role_apply(s, role);
	return has_privileges(s);
}

static bool refuse_plaintext(struct session *s)
{
	return role_requires_tls(s) && client_tls_is_possible(s->f->config) && plaintext_refuse(s, "policy " CLIENT_TLS_POLICY);
}

static void confirm_cb(struct session *s, const struct sqlerr *failure)
{
	struct sqlerr e = SQLERR_INIT;

	if (failure != nullptr) {
		role_read(s, confirm_cb);
		return;
	}
	if (!is_verifier_current(s) || !admits(s, role_find(s->f, s->user))) {
		sqlerr_set(&e, "57P01",
		           "terminating connection because user \"%s\" has been dropped, has another password, or is no longer "
		           "permitted to log in",
		           s->user);
		session_end(s, &e);
		return;
	}
	s->is_unconfirmed = false;
	if (!refuse_plaintext(s))
		login_drop(s);
}

static bool is_within_limit(const struct session *s, const struct role *role)
{
	const struct session *other;
	int64_t count = 0;

	if (role->connection_limit < 0 || role->is_superuser)
		return true;
	TAILQ_FOREACH(other, &s->f->sessions, link)
		count += other->is_role && other != s && strcmp(other->user, s->user) == 0 ? 1 : 0;
	return count < role->connection_limit;
}

static void enter(struct session *s, const struct role *role)
{
	void (*welcome)(struct session *) = s->login->welcome;
	struct sqlerr e = SQLERR_INIT;
	bool is_reported;

	if (!role->can_login) {
		refuse(s, "28000", "login is not permitted");
		return;
	}
	if (!is_within_limit(s, role)) {
		refuse(s, "53300", "too many connections");
		return;
	}
	role_apply(s, role);
	if (!has_privileges(s)) {
		sqlerr_set(&e, "42501",
		           "permission denied for database \"%s\": user \"%s\" needs a GRANT (mha-shell user grant)",
		           s->db->name, s->user);
		session_end(s, &e);
		return;
	}
	if (settings_set(&s->settings, "is_superuser", role->is_superuser ? "on" : "off", &is_reported, &e) != ERR_OK) {
		session_end(s, &e);
		return;
	}
	s->is_role = true;
	if (s->is_unconfirmed)
		role_read(s, confirm_cb);
	else
		login_drop(s);
	welcome(s);
}

/* --- SCRAM --- */

static void put_sasl(struct session *s, int32_t kind, const char *text)
{
	size_t start = msg_begin(&s->out, 'R');

	msg_put_i32(&s->out, kind);
	buf_puts(&s->out, text);
	msg_end(&s->out, start);
}

static void put_offer(struct session *s)
{
	size_t start = msg_begin(&s->out, 'R');

	msg_put_i32(&s->out, SASL_BEGIN);
	if (s->login->scram.binding_len > 0)
		msg_put_string(&s->out, SCRAM_PLUS);
	msg_put_string(&s->out, SCRAM_PLAIN);
	msg_put_string(&s->out, "");
	msg_end(&s->out, start);
}

/* The body as text; false: there is a NUL in it, or it is too long. */
static bool take_text(const char *data, size_t len, char *ret)
{
	if (len >= SCRAM_MESSAGE_SIZE || memchr(data, '\0', len) != NULL)
		return false;
	memcpy(ret, data, len);
	ret[len] = '\0';
	return true;
}

static void begin_exchange(struct session *s, struct msg_in *m)
{
	const char *mechanism = msg_get_string(m);
	int32_t len = msg_get_i32(m);
	char text[SCRAM_MESSAGE_SIZE], nonce[BASE64_SIZE(NONCE_BYTES)];
	unsigned char random[NONCE_BYTES];
	struct err e = ERR_INIT;

	if (m->is_bad || len < 0 || (size_t)len != m->len || !take_text(m->body, m->len, text)) {
		refuse(s, "08P01", "malformed SASL message");
		return;
	}
	random_fill(random, sizeof(random));
	base64_encode(random, sizeof(random), nonce);
	if (scram_first(&s->login->scram, mechanism, text, nonce, &e) != ERR_OK) {
		login_log_failure(s, e.text);
		refuse(s, e.code == ERR_REFUSED ? "28000" : "08P01", "malformed SCRAM message or channel binding mismatch");
		return;
	}
	s->login->has_begun = true;
	put_sasl(s, SASL_CONTINUE, s->login->scram.server_first);
	session_flush(s);
}

/* All checks have been made before the answer depends on one. */
static void end_exchange(struct session *s, struct msg_in *m)
{
	const struct role *role = role_of(s);
	char text[SCRAM_MESSAGE_SIZE], reply[SCRAM_MESSAGE_SIZE];
	struct err e = ERR_INIT;
	int rc;

	if (!take_text(m->body, m->len, text)) {
		refuse(s, "08P01", "malformed SASL message");
		return;
	}
	rc = scram_final(&s->login->scram, text, reply, &e);
	if (s->login->is_unknown || role == NULL) {
		fail(s, "the user does not exist or has no password");
	} else if (rc != ERR_OK) {
		fail(s, e.text);
	} else if (is_expired(role)) {
		fail(s, "the password has expired");
	} else {
		put_sasl(s, SASL_FINAL, reply);
		enter(s, role);
	}
}

void login_message(struct session *s, struct msg_in *m)
{
	if (m->type == 'X')
		session_close(s);
	else if (m->type != 'p')
		refuse(s, "08P01", "expected a password response");
	else if (s->login->has_begun)
		end_exchange(s, m);
	else
		begin_exchange(s, m);
}

/* --- the beginning --- */

static void ask(struct session *s, const struct sqlerr *e)
{
	const struct role *role = role_of(s);
	struct login *l = s->login;
	struct err why = ERR_INIT;

	if (e != NULL) {
		session_end(s, e);
		return;
	}
	if (refuse_plaintext(s))
		return;
	if (role != nullptr)
		STR_COPY(l->verifier, role->verifier);
	l->is_unknown = role == NULL || scram_verifier_parse(role->verifier, &l->scram.verifier, &why) != ERR_OK;
	if (l->is_unknown)
		scram_verifier_mock(s->user, role_mock_secret(s), &l->scram.verifier);
	l->scram.binding_len = sql_tls_binding(s, l->scram.binding);
	put_offer(s);
	session_flush(s);
	session_resume(s);
}

static void ask_either_cb(struct session *s, const struct sqlerr *e)
{
	s->is_unconfirmed = e != nullptr;
	ask(s, nullptr);
}

/* The user may have been created or changed a moment ago. So the local copy refuses only if no leader is to be expected. */
static void ask_locally_cb(struct session *s)
{
	s->is_unconfirmed = true;
	if (role_expects_leader(s->f) && (!admits(s, role_of(s)) || role_may_lag(s)))
		role_read(s, ask_either_cb);
	else
		ask(s, nullptr);
}

static void login_late(struct session *s)
{
	session_close(s);
}

void login_start(struct session *s, void (*welcome)(struct session *s))
{
	if (s->is_admin) {
		welcome(s);
		return;
	}
	if (s->f->config->sql.auth == SQL_AUTH_TRUST) {
		s->right = RIGHT_READWRITE;
		welcome(s);
		return;
	}
	if (s->f->roles == NULL) {
		session_close(s);
		return;
	}
	s->login = mem_alloc(sizeof(*s->login));
	s->login->welcome = welcome;
	s->phase = SESSION_LOGIN;
	s->is_busy = true;
	session_timer_start(s, LOGIN_MS, login_late);
	role_read_or_local(s, ask, ask_locally_cb);
}
