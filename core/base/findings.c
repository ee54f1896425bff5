#include "core/base/findings.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* With its newline, which a list that was truncated in transit may lack. */
static size_t line_length(const char *line)
{
	size_t len = strcspn(line, "\n");

	return len + (line[len] == '\n');
}

/* The offset of the reason's line, or of the end. */
static size_t find_line(const struct finding_list *f, enum health_reason reason)
{
	const char *code = health_reason_code(reason);
	size_t at = 0;

	while (f->lines[at] != '\0' && (strncmp(f->lines + at, code, strlen(code)) != 0 || f->lines[at + strlen(code)] != ' '))
		at += line_length(f->lines + at);
	return at;
}

void findings_clear(struct finding_list *f, enum health_reason reason)
{
	char *line = f->lines + find_line(f, reason);
	const char *rest = line + line_length(line);

	memmove(line, rest, strlen(rest) + 1);
}

void findings_set(struct finding_list *f, enum health_reason reason, const char *format, ...)
{
	char text[FINDING_TEXT_SIZE];
	va_list args;
	size_t len;

	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	for (char *newline = strchr(text, '\n'); newline != NULL; newline = strchr(newline, '\n'))
		*newline = ' ';
	findings_clear(f, reason);
	len = strlen(f->lines);
	if (snprintf(f->lines + len, FINDINGS_SIZE - len, "%s %s\n", health_reason_code(reason), text) >=
	    (int)(FINDINGS_SIZE - len))
		f->lines[len] = '\0';
}

bool findings_get(const struct finding_list *f, enum health_reason reason, char ret[FINDING_TEXT_SIZE])
{
	const char *line = f->lines + find_line(f, reason);

	ret[0] = '\0';
	if (line[0] == '\0')
		return false;
	line += strlen(health_reason_code(reason)) + 1;
	snprintf(ret, FINDING_TEXT_SIZE, "%.*s", (int)strcspn(line, "\n"), line);
	return true;
}
