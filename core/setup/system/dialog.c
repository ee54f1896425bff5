#include "core/setup/system/dialog.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define LINE_BYTES 1024

enum { EXIT_ERROR = 1, EXIT_USAGE = 2, EXIT_UNREACHABLE = 3, EXIT_REFUSED = 5 };

static volatile sig_atomic_t is_interrupted;

void dialog_say(const char *fmt, ...)
{
	AUTO(buf_done) struct buf line = {0};
	AUTO(free_local) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	if (vasprintf(&text, fmt, ap) < 0)
		abort(); /* no memory */
	va_end(ap);
	buf_add_escaped(&line, text, "\n");
	buf_puts(&line, "\n");
	fputs(line.data, stderr);
}

bool dialog_ask(const struct err *e, const char *what, char ret[DIALOG_ANSWER_BYTES])
{
	char line[DIALOG_ANSWER_BYTES];
	size_t len;

	if (isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0)
		return false;
	dialog_say("%s", e->text);
	fprintf(stderr, "%s: ", what);
	if (fgets(line, sizeof line, stdin) == NULL)
		return false;
	for (len = strlen(line); len > 0 && strchr(" \t\r\n", line[len - 1]) != NULL; len--)
		line[len - 1] = '\0';
	str_copy(ret, DIALOG_ANSWER_BYTES, line + strspn(line, " \t"));
	return ret[0] != '\0';
}

bool dialog_confirm(const struct err *e, const char *question)
{
	char prompt[LINE_BYTES], answer[DIALOG_ANSWER_BYTES];

	snprintf(prompt, sizeof prompt, "%s [y/N]", question);
	return dialog_ask(e, prompt, answer) && (strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0);
}

static void interrupt_cb(int)
{
	is_interrupted = 1;
}

void dialog_catch_interrupts(void)
{
	const struct sigaction action = {.sa_handler = interrupt_cb, .sa_flags = SA_RESTART};

	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);
	sigaction(SIGHUP, &action, NULL);
	signal(SIGPIPE, SIG_IGN);
}

int dialog_check_interrupt(struct err *e)
{
	return is_interrupted != 0 ? err_set(e, ERR_TIMEOUT, "interrupted") : ERR_OK;
}

int dialog_exit_code(int rc)
{
	switch (rc) {
	case ERR_OK:
		return 0;
	case ERR_INVAL:
		return EXIT_USAGE;
	case ERR_UNREACHABLE:
		return EXIT_UNREACHABLE;
	case ERR_REFUSED:
	case ERR_EXISTS:
		return EXIT_REFUSED;
	default:
		return EXIT_ERROR;
	}
}

void dialog_collect(int rc, const struct err *e, struct err *first)
{
	if (rc != ERR_OK && first->code == ERR_OK)
		(void)err_set(first, (enum err_code)rc, "%s", e->text);
	else if (rc != ERR_OK)
		dialog_say("mhad: %s", e->text);
}
