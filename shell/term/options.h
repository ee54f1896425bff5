/* The command line: ONE option table for all commands, which is also the help text. */
#ifndef SHELL_OPTIONS_H
#define SHELL_OPTIONS_H

#include "core/base/err.h"
#include "shell/term/output.h"

#include <stdbool.h>
#include <stdint.h>

#define OPTIONS_MAX_WORDS 8
#define OPTIONS_MAX_SETS  32

/* Bits of options.given and of a command's set of options. */
enum option_bit {
	OPT_NODE = 1 << 0,
	OPT_FORMAT = 1 << 1,
	OPT_YES = 1 << 2,
	OPT_WATCH = 1 << 3,
	OPT_TO = 1 << 4,
	OPT_FORCE = 1 << 5,
	OPT_FOLLOW = 1 << 6,
	OPT_AFTER = 1 << 7,
	OPT_LIMIT = 1 << 8,
	OPT_COMMAND = 1 << 9,
	OPT_FILE = 1 << 10,
	OPT_DATABASE = 1 << 11,
	OPT_USER = 1 << 12,
	OPT_SQL_HOST = 1 << 13,
	OPT_SQL_PORT = 1 << 14,
	OPT_HELP = 1 << 15,
	OPT_VERSION = 1 << 16,
	OPT_TLS_DIR = 1 << 17,
	OPT_CONFIRM = 1 << 18,
	OPT_AT = 1 << 19,
	OPT_ROLE = 1 << 20,
	OPT_TTL = 1 << 21,
	OPT_OUT = 1 << 22,
	OPT_DAYS = 1 << 23,
	OPT_RESTORE = 1 << 24,
	OPT_SET = 1 << 25,
	OPT_NO_WAIT = 1 << 26,
	OPT_ENGINE = 1 << 27,
	OPT_PORT = 1 << 28,
	OPT_VIP = 1 << 29,
	OPT_RATE = 1 << 30
};

/* An enum has no room for these. */
#define OPT_CREDENTIALS (UINT64_C(1) << 31)
#define OPT_TIME        (UINT64_C(1) << 32)
#define OPT_BACKUP      (UINT64_C(1) << 33)
#define OPT_POSITION    (UINT64_C(1) << 34)
#define OPT_LATEST      (UINT64_C(1) << 35)
#define OPT_UNDO        (UINT64_C(1) << 36)
#define OPT_AS          (UINT64_C(1) << 37)
#define OPT_CHECK       (UINT64_C(1) << 39)

#define OPT_IF_NOT_EXISTS (UINT64_C(1) << 40)
#define OPT_SERVER_LOGS   (UINT64_C(1) << 41)
#define OPT_SINCE         (UINT64_C(1) << 42)
#define OPT_DIALECT       (UINT64_C(1) << 43)
#define OPT_EFFECTIVE     (UINT64_C(1) << 48)
#define OPT_OVERLAP       (UINT64_C(1) << 52)
#define OPT_WAIT          (UINT64_C(1) << 56)
#define OPT_TIMEOUT       (UINT64_C(1) << 57)
#define OPT_POINT         (UINT64_C(1) << 60)

/* Taken by every command. */
#define OPT_GLOBAL                                                                                                             \
	(OPT_NODE | OPT_FORMAT | OPT_YES | OPT_DATABASE | OPT_USER | OPT_SQL_HOST | OPT_SQL_PORT | OPT_HELP | OPT_VERSION |    \
	 OPT_TLS_DIR)

/* All strings are borrowed from argv or the environment. */
struct options {
	uint64_t given;      /* enum option_bit */
	const char *nodes;   /* comma-separated URLs */
	const char *tls_dir; /* ca.pem, admin.pem, admin.key */
	enum out_format format;
	bool yes, force, follow, no_wait, latest, undo, check, wait;
	unsigned watch_seconds; /* 0: run once */
	const char *to;
	const char *at, *since, *rate, *timeout;
	const char *confirm; /* the name that a forced failover asks for */
	const char *role, *ttl, *out_dir, *overlap;
	unsigned days; /* 0: not said */
	bool if_not_exists, server_logs, effective;
	const char *restore, *dialect;
	const char *credentials, *time, *backup, *point, *position, *as;
	const char *engine, *port, *vip;
	const char *sets[OPTIONS_MAX_SETS]; /* NAME=VALUE */
	unsigned set_count;
	uint64_t after;
	unsigned limit;
	const char *command, *file;
	const char *database, *user, *sql_host, *sql_port;
	const char *words[OPTIONS_MAX_WORDS + 1]; /* noun, verb, arguments; NULL after the last */
	unsigned word_count;
	char *const *program; /* what follows "lease run NAME --", up to argv's NULL; NULL: nothing does */
};

/* $MHA_NODE, or the local node: its socket if that exists now, else its port. Borrowed. */
const char *options_default_nodes(void);

/* Defaults, with what the environment says. */
void options_init(struct options *o);

/* Read argv[1..] over what o holds already (words and `given` are set anew). "-f" after the noun sql is --file, else --format.
 * ERR_INVAL names the option; a mistyped one comes with the nearest that exists. */
int options_parse(struct options *o, int argc, char *const *argv, struct err *e) MUST_USE;

/* Name of the lowest option in bits, as typed ("--to"). Borrowed, static. */
const char *options_name(uint64_t bits);

/* Does an option, as typed ("--to", "-n"), take the next word? */
bool options_takes_value(const char *word);

/* Append help lines for the options in bits. */
void options_help(struct buf *b, uint64_t bits);

/* Long option names for completion and suggestions: with "--", ended by NULL. Borrowed, static. */
const char *const *options_names(void);

#endif
