#include "drivers/common/document.h"

#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DOCUMENT_MAX (256 << 10)

int document_read(const struct driver_ctx *ctx, const char *name, struct buf *out, struct err *e)
{
	char path[DRIVER_PATH_SIZE + 64];
	int rc;

	snprintf(path, sizeof path, "%s/config/%s/%s", ctx->cfg->state_dir, ctx->inst->group, name);
	rc = file_read_tail(path, DOCUMENT_MAX, out, e);
	if (out->data == NULL)
		buf_puts(out, "");
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

uint64_t document_version(const char *text)
{
	static const char word[] = "version ";

	return strncmp(text, word, strlen(word)) == 0 ? strtoull(text + strlen(word), NULL, 10) : 0;
}

static size_t line_length(const char *text)
{
	size_t len = strcspn(text, "\n");

	return len + (text[len] == '\n');
}

void document_pick(const char *text, const char *scope, const char *kind, struct buf *out)
{
	char start[2 * DOCUMENT_SCOPE_SIZE];
	size_t len = (size_t)snprintf(start, sizeof start, "%.63s %.30s ", scope, kind);

	for (; *text != '\0'; text += line_length(text))
		if (strncmp(text, start, len) == 0)
			buf_add(out, text + len, line_length(text) - len);
}

/* A line is NAME = 'VALUE', with quotes and backslashes doubled. */
void document_add_settings(const char *text, const char *scope, json_t *settings)
{
	AUTO(buf_done) struct buf lines = {}, value = {};
	char *save = NULL, *line, *at;

	document_pick(text, scope, "set", &lines);
	for (line = text_first_line(&lines, &save); line != NULL; line = strtok_r(NULL, "\n", &save)) {
		buf_clear(&value);
		buf_puts(&value, "");
		for (at = line + strcspn(line, "'"); at[0] != '\0' && at[1] != '\0' && at[2] != '\0';) {
			at += at[1] == '\'' || at[1] == '\\' ? 2 : 1;
			buf_add(&value, at, 1);
		}
		line[strcspn(line, " ")] = '\0';
		json_object_set_new(settings, line, json_string(value.data));
	}
}

void document_remove_persisted(struct buf *text)
{
	static const char start[] = DOCUMENT_PERSISTED " ";
	struct buf kept = {};

	buf_puts(&kept, "");
	for (const char *at = text->data; *at != '\0'; at += line_length(at)) {
		const char *next = at + line_length(at);

		if (strncmp(at, start, strlen(start)) != 0)
			buf_add(&kept, at, line_length(at));
		else if (strncmp(next, "all set ", strlen("all set ")) == 0) /* a leader of 0.5.0 sends no such line */
			at = next;
	}
	buf_done(text);
	*text = kept;
}

unsigned document_scopes(const char *text, char scopes[DOCUMENT_SCOPES_MAX][DOCUMENT_SCOPE_SIZE])
{
	char scope[DOCUMENT_SCOPE_SIZE];
	unsigned count = 1, i;

	str_copy(scopes[0], DOCUMENT_SCOPE_SIZE, "all");
	for (; *text != '\0'; text += line_length(text)) {
		if (sscanf(text, "%63s", scope) != 1 || str_is_one_of(scope, "version|" DOCUMENT_PERSISTED))
			continue;
		for (i = 0; i < count && strcmp(scopes[i], scope) != 0;)
			i++;
		if (i == count && count < DOCUMENT_SCOPES_MAX)
			str_copy(scopes[count++], DOCUMENT_SCOPE_SIZE, scope);
	}
	return count;
}

/* Adds the settings of `from` that `to` lacks, or has with another value. */
static void add_differences(const char *from, const char *to, json_t *names)
{
	char scopes[DOCUMENT_SCOPES_MAX][DOCUMENT_SCOPE_SIZE];
	unsigned count = document_scopes(from, scopes);

	for (unsigned i = 0; i < count; i++) {
		json_auto_t *own = json_object(), *other = json_object();
		const char *name;
		json_t *value;

		document_add_settings(from, scopes[i], own);
		document_add_settings(to, scopes[i], other);
		json_object_foreach(own, name, value) {
			if (!json_equal(value, json_object_get(other, name)))
				json_object_set(names, name, value);
		}
	}
}

static int list_restarts(struct driver_ctx *ctx, const char *candidate, document_restart_fn *ask, struct buf *ret,
                         struct err *e)
{
	AUTO(buf_done) struct buf current = {};
	json_auto_t *changed = json_object();
	const char *name, *separator = "";
	json_t *value;

	TRY(document_read(ctx, "current", &current, e));
	add_differences(candidate, current.data, changed);
	add_differences(current.data, candidate, changed);
	json_object_foreach(changed, name, value) {
		bool needs_restart = false;

		TRY(ask(ctx, name, &needs_restart, e));
		if (!needs_restart)
			continue;
		if (ret->len + strlen(name) + sizeof ", , ..." > sizeof ctx->note) {
			buf_puts(ret, ", ...");
			break;
		}
		buf_printf(ret, "%s%s", separator, name);
		separator = ", ";
	}
	return ERR_OK;
}

void document_note_restarts(struct driver_ctx *ctx, const char *candidate, document_restart_fn *ask)
{
	AUTO(buf_done) struct buf note = {};
	struct err ignored = ERR_INIT;

	buf_puts(&note, DBD_RESTART_NOTE);
	if (ctx->server_pid != 0 && list_restarts(ctx, candidate, ask, &note, &ignored) == ERR_OK)
		STR_COPY(ctx->note, note.data);
}
