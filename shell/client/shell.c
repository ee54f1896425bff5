#include "shell/client/shell.h"

#include "shell/client/expect.h"
#include "shell/client/sql_session.h"
#include "shell/term/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int shell_init(struct shell *sh, const struct options *o, struct err *e)
{
	memset(sh, 0, sizeof *sh);
	out_init(&sh->out, o->format);
	return http_new(o->nodes, o->tls_dir, &sh->http, e);
}

void shell_done(struct shell *sh)
{
	sql_close(sh->sql);
	http_free(sh->http);
	buf_done(&sh->detail);
	buf_done(&sh->hint);
	buf_done(&sh->sql_last);
	expect_forget(sh);
	memset(sh, 0, sizeof *sh);
}

enum shell_exit shell_exit_of(enum err_code code)
{
	switch (code) {
	case ERR_OK:
		return SHELL_OK;
	case ERR_INVAL:
		return SHELL_USAGE;
	case ERR_UNREACHABLE:
		return SHELL_UNREACHABLE;
	case ERR_NOQUORUM:
		return SHELL_NO_QUORUM;
	case ERR_REFUSED:
	case ERR_EXISTS:
		return SHELL_REFUSED;
	case ERR_TIMEOUT:
	case ERR_AMBIGUOUS:
		return SHELL_STILL_RUNNING;
	default:
		return SHELL_ERROR;
	}
}

static void __attribute__((format(printf, 2, 0))) print_message(const char *prefix, const char *fmt, va_list ap)
{
	struct buf b = {0};
	char *text;

	if (vasprintf(&text, fmt, ap) < 0)
		abort(); /* no memory */
	buf_puts(&b, prefix);
	text_add_safe(&b, text);
	free(text);
	buf_puts(&b, "\n");
	fputs(b.data, stderr);
	buf_done(&b);
}

void shell_say(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_message("", fmt, ap);
	va_end(ap);
}

void shell_error(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_message(SHELL_PROGRAM ": ", fmt, ap);
	va_end(ap);
}

void shell_hint(struct shell *sh, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	buf_clear(&sh->hint);
	text_add_safe(&sh->hint, text);
}

enum shell_exit shell_report(struct shell *sh, const struct err *e)
{
	fflush(sh->out.stream); /* data first, so that both in one terminal read in order */
	shell_error("%s", e->text);
	if (sh->detail.len > 0)
		fputs(sh->detail.data, stderr);
	if (sh->hint.len > 0)
		fprintf(stderr, "hint: %s\n", sh->hint.data);
	buf_clear(&sh->detail);
	buf_clear(&sh->hint);
	expect_forget(sh);
	return shell_exit_of(e->code);
}
