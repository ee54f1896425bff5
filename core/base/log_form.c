#include "core/base/log_form.h"

#include "core/base/str.h"

#include <stdio.h>
#include <string.h>

#define MORE_MAX 512 /* room for what follows the message */

static const char *const level_names[] = {"debug", "info", "warn", "error"};

bool log_parse_level(const char *name, enum log_level *ret)
{
	unsigned i;

	for (i = 0; i < 4; i++) {
		if (strcmp(name, level_names[i]) != 0)
			continue;
		*ret = (enum log_level)i;
		return true;
	}
	return false;
}

/* Appends s so that it stays on one line and cannot control a terminal; is_json: as the inside of a JSON string. */
static size_t add_escaped(char *out, size_t len, size_t cap, const char *s, bool is_json)
{
	unsigned control;
	size_t n;

	for (; *s != '\0' && len + 8 < cap; s += n) {
		n = str_next(s, &control);
		if (!is_json && (control == '\n' || control == '\t')) {
			out[len++] = ' ';
		} else if (control != 0) {
			len += (size_t)snprintf(out + len, cap - len, is_json ? "\\u%04x" : "\\x%02x", control);
		} else {
			if (is_json && (*s == '"' || *s == '\\'))
				out[len++] = '\\';
			memcpy(out + len, s, n);
			len += n;
		}
	}
	return len;
}

size_t log_form_text(const struct log_record *r, char *buf, size_t size)
{
	const char *const parts[] = {r->obj, ": ", r->msg, " [", r->request, "]"};
	size_t len = (size_t)snprintf(buf, size, "%s %-5s %.40s ", r->when + 11, level_names[r->level], r->prog);

	for (size_t i = 0; i < (r->request[0] != '\0' ? 6 : 3); i++)
		len = add_escaped(buf, len, size, parts[i], false);
	buf[len++] = '\n';
	return len;
}

static size_t add_member(char *out, size_t len, size_t cap, const char *key, const char *value)
{
	len += (size_t)snprintf(out + len, cap - len, "\"%s\":\"", key);
	len = add_escaped(out, len, cap, value, true);
	out[len++] = '"';
	out[len++] = ',';
	return len;
}

size_t log_form_json(const struct log_record *r, char *buf, size_t size)
{
	size_t len = 0, cap = size - MORE_MAX;

	buf[len++] = '{';
	len = add_member(buf, len, cap, "ts", r->when);
	len = add_member(buf, len, cap, "level", level_names[r->level]);
	len = add_member(buf, len, cap, "prog", r->prog);
	len = add_member(buf, len, cap, "node", r->node);
	if (r->request[0] != '\0')
		len = add_member(buf, len, cap, "request", r->request);
	len = add_member(buf, len, cap, "obj", r->obj);
	len = add_member(buf, len, size - 8, "msg", r->msg);
	buf[len - 1] = '}';
	buf[len++] = '\n';
	return len;
}

/* NAME=value and a newline; one inside the value would begin a field of its own. */
static size_t add_field(char *out, size_t len, size_t cap, const char *name, const char *value)
{
	len += (size_t)snprintf(out + len, cap - len, "%s=", name);
	len = add_escaped(out, len, cap, value, false);
	out[len++] = '\n';
	return len;
}

size_t log_form_journal(const struct log_record *r, char *buf, size_t size)
{
	static const char *const priorities[] = {"7", "6", "4", "3"};
	size_t len = 0, cap = size - MORE_MAX;

	len = add_field(buf, len, cap, "PRIORITY", priorities[r->level]);
	len = add_field(buf, len, cap, "SYSLOG_IDENTIFIER", r->prog);
	len = add_field(buf, len, cap, "MHA_NODE", r->node);
	len = add_field(buf, len, cap, "MHA_OBJECT", r->obj);
	if (r->request[0] != '\0')
		len = add_field(buf, len, cap, "MHA_REQUEST", r->request);
	return add_field(buf, len, size - 8, "MESSAGE", r->msg);
}
