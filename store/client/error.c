#include "store/client/internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static _Thread_local struct {
	char text[1024];
	char sqlstate[6];
} last;

static void keep_text(const char *fmt, va_list ap)
{
	char text[sizeof last.text]; /* the arguments may be the last error itself */

	vsnprintf(text, sizeof text, fmt, ap);
	memcpy(last.text, text, sizeof text);
}

int fail(int code, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	keep_text(fmt, ap);
	va_end(ap);
	last.sqlstate[0] = '\0';
	return code;
}

int fail_sql(int code, const char *sqlstate, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	keep_text(fmt, ap);
	va_end(ap);
	snprintf(last.sqlstate, sizeof last.sqlstate, "%s", sqlstate != NULL ? sqlstate : "");
	return code;
}

int fail_wrap(int code, const char *fmt, ...)
{
	char inner[sizeof last.text], outer[256];
	va_list ap;

	memcpy(inner, last.text, sizeof inner);
	va_start(ap, fmt);
	vsnprintf(outer, sizeof outer, fmt, ap);
	va_end(ap);
	snprintf(last.text, sizeof last.text, "%s: %.*s", outer, (int)(sizeof last.text - sizeof outer - 3), inner);
	return code;
}

int fail_err(const struct err *e)
{
	switch (e->code) {
	case ERR_INVAL:
		return fail(MHA_EINVAL, "%s", e->text);
	case ERR_NOTFOUND:
		return fail(MHA_ENOTFOUND, "%s", e->text);
	case ERR_EXISTS:
		return fail(MHA_EBUSY, "%s", e->text);
	case ERR_NOQUORUM:
	case ERR_TIMEOUT:
		return fail(MHA_ENOLEADER, "%s", e->text);
	default:
		return fail(MHA_ESYSTEM, "%s", e->text);
	}
}

const char *mha_errmsg(void)
{
	return last.text;
}

const char *mha_sqlstate(void)
{
	return last.sqlstate;
}

const char *mha_strerror(int code)
{
	static const char *const texts[] = {
	        [MHA_OK] = "ok",
	        [MHA_EINVAL] = "invalid argument",
	        [MHA_ENOTFOUND] = "not found",
	        [MHA_EUNREACHABLE] = "could not connect to any host",
	        [MHA_ENOLEADER] = "no leader or primary",
	        [MHA_ECONFLICT] = "transaction rolled back; retry it",
	        [MHA_EAMBIGUOUS] = "outcome unknown; it may have been applied",
	        [MHA_ESQL] = "the statement failed",
	        [MHA_EBUSY] = "in use by another process",
	        [MHA_ESYSTEM] = "system call failed",
	        [MHA_ECLOSED] = "the handle is closed",
	        [MHA_ELOST] = "the lease is lost",
	};

	if (code < 0 || (size_t)code >= sizeof texts / sizeof *texts)
		return "unknown error code";
	return texts[code];
}

int mha_version_number(void)
{
	return 10000 * MHA_VERSION_MAJOR + 100 * MHA_VERSION_MINOR + MHA_VERSION_PATCH;
}

const char *mha_version(void)
{
	return MHA_VERSION;
}
