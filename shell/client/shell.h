/* One run of the shell: what commands share. */
#ifndef SHELL_SHELL_H
#define SHELL_SHELL_H

#include "core/base/err.h"
#include "core/base/str.h"
#include "shell/client/http.h"
#include "shell/term/options.h"
#include "shell/term/output.h"

#include <jansson.h>

#define SHELL_PROGRAM "mha-shell"

struct sql;

/* The exit codes, a promise to scripts. */
enum shell_exit {
	SHELL_OK = 0,
	SHELL_ERROR = 1,
	SHELL_USAGE = 2,
	SHELL_UNREACHABLE = 3,
	SHELL_NO_QUORUM = 4,
	SHELL_REFUSED = 5,
	SHELL_STILL_RUNNING = 6
};

struct shell {
	struct http *http;
	struct sql *sql;     /* NULL until the first statement */
	bool sql_expanded;   /* \x: one line per value */
	bool sql_bare;       /* while sql_run_bare runs */
	bool sql_timing;     /* \timing */
	struct buf sql_last; /* the prompt's last statement, for \watch */
	struct out out;
	struct buf detail; /* what a failing command has to show below its message (position of an SQL error) */
	struct buf hint;   /* the way out of a failure, shown as "hint: ..." */
	json_t *expected;  /* see expect.h; NULL unless a person has just confirmed */
	bool is_prompt;    /* commands come from the prompt or a pipe, not from argv */
	int exit_code;     /* set by a command that has exit codes of its own */
};

/* *sh is initialised; done with shell_done. ERR_INVAL for a bad --node. */
int shell_init(struct shell *sh, const struct options *o, struct err *e) MUST_USE;
void shell_done(struct shell *sh);

/* Print e as "mha-shell: ...", then the detail and the hint, and forget those two. */
enum shell_exit shell_report(struct shell *sh, const struct err *e);

enum shell_exit shell_exit_of(enum err_code code);

/* A message for the operator on stderr. Only errors have the prefix "mha-shell: ". */
void shell_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void shell_error(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

void shell_hint(struct shell *sh, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Declares a command; see struct command for what it takes. */
#define SHELL_COMMAND(name) int name(struct shell *sh, const struct options *o, const char *const *args, struct err *e) MUST_USE

#endif
