/* mha-shell: administration of a cluster, and its SQL prompt. */
#include "shell/command.h"
#include "shell/commands/check.h"
#include "shell/term/options.h"
#include "shell/prompt.h"
#include "shell/client/shell.h"

#include <curl/curl.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>

/* libedit reads characters by the locale, and the cluster speaks UTF-8. */
static void set_locale(void)
{
	setlocale(LC_ALL, "");
	setlocale(LC_CTYPE, "C.UTF-8");
	setlocale(LC_NUMERIC, "C");
}

static enum shell_exit run(struct shell *sh, struct options *o)
{
	struct err e = ERR_INIT;

	if (o->word_count == 0 && (o->given & (OPT_COMMAND | OPT_FILE)) != 0) {
		o->words[0] = "sql";
		o->words[1] = nullptr;
		o->word_count = 1;
	}
	if ((o->given & OPT_VERSION) != 0) {
		o->words[0] = "version";
		o->words[1] = NULL;
		o->word_count = 1;
	}
	if (o->word_count > 0 || (o->given & OPT_HELP) != 0)
		return shell_run(sh, o);
	if ((o->given & ~OPT_GLOBAL) != 0) {
		(void)err_set(&e, ERR_INVAL, "%s requires a command", options_name(o->given & ~OPT_GLOBAL));
		return shell_report(sh, &e);
	}
	return prompt_run(sh, o);
}

static enum shell_exit report_usage(struct shell *sh, char **argv, const struct err *e)
{
	return check_is_named((const char *const *)argv) ? (enum shell_exit)check_report_unknown(sh, e) : shell_report(sh, e);
}

int main(int argc, char **argv)
{
	struct shell sh = {.out.stream = stdout};
	struct err e = ERR_INIT;
	struct options o;
	enum shell_exit code;

	set_locale();
	curl_global_init(CURL_GLOBAL_ALL);
	options_init(&o);
	if (options_parse(&o, argc, argv, &e) != ERR_OK) {
		shell_hint(&sh, "`mha-shell help` lists commands and options");
		code = report_usage(&sh, argv, &e);
	} else if (shell_init(&sh, &o, &e) != ERR_OK) {
		code = report_usage(&sh, argv, &e);
	} else {
		code = run(&sh, &o);
	}
	if (fflush(stdout) != 0 && code == SHELL_OK) {
		shell_error("cannot write to standard output: %m");
		code = SHELL_ERROR;
	}
	shell_done(&sh);
	curl_global_cleanup();
	return (int)code;
}
