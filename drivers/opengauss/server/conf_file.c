#include "drivers/opengauss/server/conf_file.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define CONF_MAX     (16 << 20)
#define LOCK_MS      3000
#define LOCK_POLL_MS 10

static const char *next_line(const char *line)
{
	line += strcspn(line, "\n");
	return line + (*line == '\n');
}

static const char *first_line(const struct og_conf *c)
{
	return c->text.data != NULL ? c->text.data : "";
}

bool og_conf_get(const struct og_conf *c, const char *name, char ret[OG_VALUE_SIZE])
{
	bool is_found = false;

	ret[0] = '\0';
	for (const char *line = first_line(c); *line != '\0'; line = next_line(line)) {
		if (pg_conf_line_sets(line, name)) {
			char found[PG_CONF_NAME_SIZE];
			AUTO(buf_done) struct buf value = {};

			pg_conf_parse(line, found, &value);
			str_copy(ret, OG_VALUE_SIZE, value.data);
			is_found = true;
		}
	}
	return is_found;
}

/* Whether the file sets name after its last include. */
static bool is_final(const struct og_conf *c, const char *name)
{
	bool is_last = false;

	for (const char *line = first_line(c); *line != '\0'; line = next_line(line))
		if (pg_conf_line_sets(line, name))
			is_last = true;
		else if (strncasecmp(line + strspn(line, " \t"), "include", strlen("include")) == 0)
			is_last = false;
	return is_last;
}

static void remove_lines(struct og_conf *c, const char *name)
{
	struct buf text = {0};

	for (const char *line = first_line(c); *line != '\0'; line = next_line(line))
		if (!pg_conf_line_sets(line, name))
			buf_printf(&text, "%.*s\n", (int)strcspn(line, "\n"), line);
	buf_done(&c->text);
	c->text = text;
}

void og_conf_remove(struct og_conf *c, const char *name)
{
	remove_lines(c, name);
	buf_printf(&c->changes, "%s: removed\n", name);
}

static void set(struct og_conf *c, const char *name, const char *value, const char *literal)
{
	char old[OG_VALUE_SIZE];
	bool is_set = og_conf_get(c, name, old);

	if (is_final(c, name) && strcmp(old, value) == 0)
		return;
	remove_lines(c, name);
	buf_printf(&c->text, "%s = %s\n", name, literal);
	buf_printf(&c->changes, "%s: %s -> %s\n", name, is_set ? old : "(not set)", literal);
}

void og_conf_set(struct og_conf *c, const char *name, const char *word)
{
	set(c, name, word, word);
}

void og_conf_set_text(struct og_conf *c, const char *name, const char *text)
{
	AUTO(buf_done) struct buf literal = {};

	buf_puts(&literal, "'");
	for (const char *at = text; *at != '\0'; at++) {
		if (*at == '\'' || *at == '\\')
			buf_add(&literal, at, 1);
		buf_add(&literal, at, 1);
	}
	buf_puts(&literal, "'");
	set(c, name, text, literal.data);
}

void og_conf_default(struct og_conf *c, const char *name, const char *word)
{
	char old[OG_VALUE_SIZE];
	struct buf text = {0};

	if (og_conf_get(c, name, old))
		return;
	buf_printf(&text, "%s = %s\n%s", name, word, first_line(c));
	buf_done(&c->text);
	c->text = text;
	buf_printf(&c->changes, "%s: (not set) -> %s\n", name, word);
}

int og_conf_read(const struct driver_ctx *ctx, struct og_conf *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	*ret = (struct og_conf){0};
	return file_read_tail(pg_data_path(ctx, "postgresql.conf", path), CONF_MAX, &ret->text, e);
}

void og_conf_done(struct og_conf *c)
{
	buf_done(&c->text);
	buf_done(&c->changes);
}

static int lock(int fd, const char *path, struct err *e)
{
	int64_t until_ms = clock_now_ms() + LOCK_MS;

	while (lockf(fd, F_TLOCK, 0) != 0) {
		if (clock_now_ms() >= until_ms)
			return err_sys(e, errno, "lock \"%s\"", path);
		usleep(LOCK_POLL_MS * 1000);
	}
	return ERR_OK;
}

int og_conf_update(struct driver_ctx *ctx, og_conf_edit_fn *edit, const void *arg, bool *ret_changed, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(close_local) int fd = open(pg_data_path(ctx, "postgresql.conf.lock", path), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	AUTO(og_conf_done) struct og_conf c = {};

	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	TRY(lock(fd, path, e));
	TRY(og_conf_read(ctx, &c, e));
	TRY(edit(ctx, &c, arg, e));
	if (c.changes.len > 0)
		TRY(file_write(pg_data_path(ctx, "postgresql.conf", path), c.text.data, c.text.len, e));
	if (ret_changed != NULL)
		*ret_changed = c.changes.len > 0;
	return ERR_OK;
}
