/* The statements about users: CREATE, ALTER and DROP ROLE or USER, GRANT and REVOKE. Pure: text to struct. */
#ifndef STORE_FRONTEND_ROLE_PARSE_H
#define STORE_FRONTEND_ROLE_PARSE_H

#include "core/crypto/scram.h"
#include "core/sql/token.h"
#include "store/frontend/pg/sqlstate.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ROLE_NAME_SIZE 64

/* Each includes those before it. */
enum right {
	RIGHT_NONE,
	RIGHT_READONLY,
	RIGHT_READWRITE, /* rows and tables */
	RIGHT_ADMIN      /* and users of this database */
};

enum role_verb { ROLE_CREATE, ROLE_ALTER, ROLE_DROP, ROLE_GRANT, ROLE_REVOKE };

enum role_given { ROLE_PASSWORD = 1, ROLE_LOGIN = 2, ROLE_SUPERUSER = 4, ROLE_LIMIT = 8, ROLE_UNTIL = 16 };

struct role_command {
	enum role_verb verb;
	bool is_lenient;           /* IF EXISTS, IF NOT EXISTS */
	char name[ROLE_NAME_SIZE]; /* "": whoever asks */
	unsigned given;            /* enum role_given: which of the following were said */
	char password[256];        /* plain, or a verifier; "": none any more */
	bool can_login, is_superuser;
	int64_t connection_limit; /* -1: none */
	int64_t valid_until_ms;   /* since 1970; 0: for ever */
	enum right right;         /* of GRANT and REVOKE */
	char database[ROLE_NAME_SIZE];
};

/* Do a statement's first tokens say that it is one of these? *ret_tag: its command tag, static. */
bool role_is_statement(const struct token *first, const char *end, const char **ret_tag);

/* One whole statement without its ';'. Errors: 42601, 0A000, 22023; never with a password in them. */
int role_parse(const char *sql, struct role_command *ret, struct sqlerr *e) MUST_USE;

/* "readonly", "readwrite", "admin"; "none". Static. */
const char *right_name(enum right r);

#endif
