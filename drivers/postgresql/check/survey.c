#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/check/survey_conf.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/server/server_conf.h"
#include "drivers/postgresql/server/settings.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>

#define FILE_MAX  (1 << 20)
#define DEPTH_MAX 10 /* the server's own limit */
#define BLANKS    " \t\r"

/* --- pg_hba.conf and pg_ident.conf --- */

static void join_continued_lines(char *text)
{
	char *to = text;

	for (const char *from = text; *from != '\0'; from++) {
		if (*from == '\\' && from[1 + strspn(from + 1, "\r")] == '\n')
			from = strchr(from, '\n');
		else
			*to++ = *from;
	}
	*to = '\0';
}

static size_t token_length(const char *text)
{
	bool is_quoted = false;
	size_t len = 0;

	for (; text[len] != '\0' && (is_quoted || strchr(BLANKS ",#", text[len]) == NULL); len++)
		if (text[len] == '"')
			is_quoted = !is_quoted;
	return len;
}

/* The path that a token in `file` names. Returns ret, of PATH_MAX bytes. */
static char *token_path(const char *file, const char *token, const char *suffix, char *ret)
{
	int len = (int)token_length(token), dir_len = 0;

	if (token[0] == '"' && len > 1) {
		token++;
		len -= 2;
	}
	if (token[0] != '/' && strrchr(file, '/') != NULL)
		dir_len = (int)(strrchr(file, '/') + 1 - file);
	snprintf(ret, PATH_MAX, "%.*s%.*s%s", dir_len, file, len, token, suffix);
	return ret;
}

/* NOLINTBEGIN(misc-no-recursion): DEPTH_MAX limits it */
static int read_rules(const char *file, int depth, bool is_list, struct buf *out, struct err *e);

static int add_included(const char *file, const char *line, int depth, struct buf *out, struct err *e)
{
	const char *token = line + token_length(line);
	char path[PATH_MAX];
	AUTO(globfree) glob_t found = {};

	token += strspn(token, BLANKS);
	if (strncmp(line, "include_dir", strlen("include_dir")) != 0) {
		if (!file_exists(token_path(file, token, "", path)) && line[strlen("include")] == '_')
			return ERR_OK;
		return read_rules(path, depth + 1, false, out, e);
	}
	if (glob(token_path(file, token, "/*.conf", path), 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			TRY(read_rules(found.gl_pathv[i], depth + 1, false, out, e));
	return ERR_OK;
}

/* Every token is written with a comma after it. The last comma of a field or line is then replaced. */
static void end_with(struct buf *out, char separator)
{
	if (out->len > 0 && out->data[out->len - 1] != '\n')
		out->data[out->len - 1] = separator;
}

static int add_rule(const char *file, const char *line, int depth, bool is_list, struct buf *out, struct err *e)
{
	char path[PATH_MAX];

	for (size_t len; (len = token_length(line)) > 0; line += len + strspn(line + len, BLANKS ",")) {
		if (line[0] == '@' && len > 1)
			TRY(read_rules(token_path(file, line + 1, "", path), depth + 1, true, out, e));
		else
			buf_printf(out, "%.*s,", (int)len, line);
		if (!is_list && line[len] != ',')
			end_with(out, ' ');
	}
	if (!is_list)
		end_with(out, '\n');
	return ERR_OK;
}

static bool is_include(const char *line)
{
	char word[24];

	snprintf(word, sizeof word, "%.*s", (int)token_length(line), line);
	return strcmp(word, "include") == 0 || strcmp(word, "include_dir") == 0 || strcmp(word, "include_if_exists") == 0;
}

/* Append one line for each rule, without references to other files. is_list: the file has the names for an @FILE. */
static int read_rules(const char *file, int depth, bool is_list, struct buf *out, struct err *e)
{
	AUTO(buf_done) struct buf text = {};
	char *line, *rest;

	if (depth > DEPTH_MAX)
		return err_set(e, ERR_INVAL, "%s includes itself", file);
	buf_puts(&text, "");
	TRY(file_read_tail(file, FILE_MAX, &text, e));
	join_continued_lines(text.data);
	for (rest = text.data; (line = strsep(&rest, "\n")) != NULL;) {
		line += strspn(line, BLANKS ",");
		if (!is_list && is_include(line))
			TRY(add_included(file, line, depth, out, e));
		else
			TRY(add_rule(file, line, depth, is_list, out, e));
	}
	return ERR_OK;
}
/* NOLINTEND(misc-no-recursion) */

static char *find_rules(const struct survey_conf *c, const char *setting, const char *standard, char *ret)
{
	const char *name = pg_conf_get(&c->values, setting);

	if (name != NULL && name[0] == '/')
		str_copy(ret, PATH_MAX, name);
	else
		snprintf(ret, PATH_MAX, "%.2000s/%.2000s", c->dir, name != NULL ? name : standard);
	return ret;
}

/* The copy of a Debian cluster on another host has no such file. */
static int carry_hba(struct survey *s, const struct survey_conf *c, struct err *e)
{
	char path[PATH_MAX], *rest, *line;
	AUTO(buf_done) struct buf rules = {};

	if (!file_exists(find_rules(c, "hba_file", "pg_hba.conf", path)) && s->pid == 0) {
		survey_add(s, s->differences, "%s does not exist, so only the networks of --clients can connect", path);
		survey_conf_add_logins(s, NULL);
		return ERR_OK;
	}
	TRY(read_rules(path, 0, false, &rules, e));
	survey_conf_add_logins(s, rules.data);
	for (rest = rules.data; (line = strsep(&rest, "\n")) != NULL && line[0] != '\0';)
		survey_add(s, s->hba, "%s", line);
	survey_add(s, s->differences, "the rules of %s move to `hba` in node.yaml", path);
	return ERR_OK;
}

static int carry_ident(const struct driver_ctx *ctx, struct survey *s, const struct survey_conf *c, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf maps = {};

	if (file_exists(find_rules(c, "ident_file", "pg_ident.conf", path)))
		TRY(read_rules(path, 0, false, &maps, e));
	if (maps.len > 0 || survey_inside(ctx, path) == NULL)
		survey_add_file(s, "pg_ident.conf", &maps);
	return ERR_OK;
}

static bool holds_huge_pages(pid_t pid)
{
	static const char key[] = "HugetlbPages:";
	char text[128];

	snprintf(text, sizeof text, "/proc/%d/status", (int)pid);
	AUTO(fclose_local) FILE *f = fopen(text, "re");
	while (f != NULL && fgets(text, sizeof text, f) != NULL)
		if (strncmp(text, key, strlen(key)) == 0 && strpbrk(text, "123456789") != NULL)
			return true;
	return false;
}

/* The files may have been edited since the server was started. A running server may hold the huge pages that a trial needs. */
static int check_start(struct driver_ctx *ctx, const struct survey *s, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct err why = ERR_INIT;
	AUTO(buf_done) struct buf conf = {};

	pg_conf_add_file(&conf, driver_path(ctx, PG_CONF, path));
	pg_conf_add_auto(&conf, ctx);
	if (!(pg_conf_is(&conf, "huge_pages", "on") && holds_huge_pages(s->pid)) && pg_trial(ctx, PG_CONF, &why) == ERR_CONFIG)
		return err_set(e, ERR_REFUSED, "the server would not start with its current settings: %.300s", why.text);
	return ERR_OK;
}

/* The checks of an adoption. A temporary entry of `settings` includes the new postgresql.conf. */
static int check(struct driver_ctx *ctx, struct survey *s, const struct survey_conf *c, struct err *e)
{
	AUTO(buf_done) struct buf replaced = {};
	unsigned major;

	survey_add(s, s->settings, "include '%s'", c->staged);
	TRY(survey_apply(s, ctx, e));
	TRY(pg_check_version(ctx, &major, e));
	TRY(pg_check_hazards(ctx, false, e));
	TRY(pg_conf_write(ctx, e));
	if (pg_config_try(ctx, NULL, e) != ERR_OK)
		return survey_conf_locate(c, e);
	if (check_start(ctx, s, e) != ERR_OK)
		return survey_conf_locate(c, e);
	pg_server_conf_list_replaced(ctx, &replaced);
	if (replaced.len > 0)
		survey_add(s, s->differences, "managed values replace your %s", replaced.data);
	survey_add(s, s->differences, "hot_standby and wal_log_hints are on, and restart_after_crash is off");
	s->instance.settings_count = 0;
	json_array_clear(s->settings);
	return ERR_OK;
}

int pg_survey(struct driver_ctx *ctx, struct survey *s, struct err *e)
{
	AUTO(survey_conf_done) struct survey_conf c = {};

	TRY(survey_conf_read(ctx, s, &c, e));
	TRY(carry_hba(s, &c, e));
	TRY(carry_ident(ctx, s, &c, e));
	return check(ctx, s, &c, e);
}
