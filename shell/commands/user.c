/* user: who may log in to the SQL port, and what they may do there. Passwords are typed or piped in; only what the store
 * compares with leaves this program. */
#include "core/crypto/password_text.h"
#include "core/crypto/scram.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define PASSWORD_SIZE 256

static const char *const keys[] = {"name",        "login",  "superuser", "config", "mha", "connection_limit",
                                   "valid_until", "tables", NULL};

/* "vm: select,insert; disk: select" */
static void flatten_tables(json_t *user)
{
	struct buf text = {0};
	const char *table;
	json_t *privileges;

	buf_puts(&text, "");
	json_object_foreach(json_object_get(user, "tables"), table, privileges) {
		buf_printf(&text, "%s%s: ", text.len > 0 ? "; " : "", table);
		for (size_t i = 0; json_is_string(json_array_get(privileges, i)); i++)
			buf_printf(&text, "%s%s", i > 0 ? "," : "", json_string_value(json_array_get(privileges, i)));
	}
	json_object_set_new(user, "tables", json_string(text.data));
	buf_done(&text);
}

int user_list(struct shell *sh, const struct options *, const char *const *, struct err *e)
{
	json_auto_t *reply = NULL;
	json_t *user;
	size_t i;

	TRY(api_get(sh, "/v1/users", &reply, e));
	json_array_foreach(json_object_get(reply, "users"), i, user) {
		if (sh->out.format != OUT_JSON)
			flatten_tables(user);
	}
	states_list(&sh->out, reply, "users", keys);
	return ERR_OK;
}

/* --- passwords --- */

/* One line of standard input; on a terminal asked for, and not shown. */
static int read_line(const char *question, char *ret, struct err *e)
{
	bool is_terminal = isatty(STDIN_FILENO) != 0;
	struct termios before, silent;
	const char *cause;
	size_t len = 0;
	int c = EOF;

	if (is_terminal && tcgetattr(STDIN_FILENO, &before) == 0) {
		silent = before;
		silent.c_lflag &= ~(tcflag_t)ECHO;
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
		fputs(question, stderr);
	} else {
		is_terminal = false;
	}
	while (len < PASSWORD_SIZE - 1 && (c = getchar()) != EOF && c != '\n')
		ret[len++] = (char)c;
	ret[len] = '\0';
	if (is_terminal) {
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
		fputc('\n', stderr);
	}
	if (len == 0 && c == EOF)
		return err_set(e, ERR_INVAL, "no password on standard input");
	if (len == PASSWORD_SIZE - 1)
		return err_set(e, ERR_INVAL, "the password is longer than %d bytes", PASSWORD_SIZE - 2);
	cause = password_check_bytes(ret, len);
	ret[strcspn(ret, "\r")] = '\0';
	memmove(ret, ret + str_bom_len(ret), strlen(ret) - str_bom_len(ret) + 1);
	if (cause == NULL)
		cause = password_check_value(ret, is_terminal);
	if (cause != NULL)
		return err_set(e, ERR_INVAL, "ambiguous password on standard input: %s", cause);
	return ERR_OK;
}

static int read_verifier(char *ret, struct err *e)
{
	char password[PASSWORD_SIZE], again[PASSWORD_SIZE];
	int rc = read_line("password: ", password, e);

	if (rc == ERR_OK && isatty(STDIN_FILENO)) {
		rc = read_line("repeat password: ", again, e);
		if (rc == ERR_OK && strcmp(password, again) != 0)
			rc = err_set(e, ERR_INVAL, "passwords do not match");
		explicit_bzero(again, sizeof again);
	}
	if (rc == ERR_OK)
		rc = scram_verifier_make(password, ret, e);
	explicit_bzero(password, sizeof password);
	return rc;
}

/* --- changes --- */

/* Takes body. said: the success message, which the user's name completes. */
static int change(struct shell *sh, const char *path, json_t *body, const char *said, struct err *e)
{
	struct buf text = {0};
	int rc;

	buf_printf(&text, "%s %s", said, json_string_value(json_object_get(body, "name")));
	rc = api_post(sh, path, body, text.data, e);
	buf_done(&text);
	return rc;
}

static int set_password(struct shell *sh, const char *path, const char *name, const char *said, struct err *e)
{
	char verifier[SCRAM_VERIFIER_SIZE];
	int rc = read_verifier(verifier, e);

	return rc == ERR_OK ? change(sh, path, json_pack("{s:s,s:s}", "name", name, "verifier", verifier), said, e) : rc;
}

int user_add(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return set_password(sh, "/v1/users/add", args[0], "created user", e);
}

int user_passwd(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return set_password(sh, "/v1/users/passwd", args[0], "changed the password of user", e);
}

static json_t *right_body(const struct options *o, const char *const *args)
{
	json_t *body = json_pack("{s:s,s:s,s:s}", "name", args[0], "right", args[1], "database", o->database);

	if (args[2] != NULL)
		json_object_set_new(body, "tables", json_array());
	for (size_t i = 2; args[i] != NULL; i++) /* a name that is not UTF-8 is refused, not left out */
		json_array_append_new(json_object_get(body, "tables"), json_string(str_is_utf8(args[i]) ? args[i] : ""));
	return body;
}

int user_grant(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char said[64];

	snprintf(said, sizeof said, "granted %.40s to", args[1]);
	return change(sh, "/v1/users/grant", right_body(o, args), said, e);
}

int user_revoke(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char said[64];

	snprintf(said, sizeof said, "revoked %.40s from", args[1]);
	return change(sh, "/v1/users/revoke", right_body(o, args), said, e);
}

int user_drop(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return change(sh, "/v1/users/drop", json_pack("{s:s}", "name", args[0]), "dropped user", e);
}
