#include "drivers/mysql/check/survey_options.h"

#include "core/base/object.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define LIMIT_MS         60000
#define FILE_OPTIONS     "--@(no-defaults|defaults-*)"
#define FILE_OPTIONS_MAX 4
/* Replication state, and variables that clients set for each session, which MySQL then reports as changed. */
#define NOT_SETTINGS                                                                                                           \
	"@(gtid_*_pos|gtid_binlog_state|gtid_purged|*_skip_counter|innodb_*_now|innodb_*_abort|innodb_fast_shutdown|"          \
	"character_set_@(client|connection|database|results)|collation_@(connection|database))"

void found_done(struct found_options *f)
{
	for (size_t i = 0; i < f->count; i++)
		free(f->list[i].value);
	free(f->list);
}

const char *found_get(const struct found_options *f, const char *name)
{
	for (size_t i = f->count; i-- > 0;)
		if (strcmp(f->list[i].name, name) == 0)
			return f->list[i].value;
	return NULL;
}

/* name ends at a "=". value may be NULL. */
static struct found_option *add(struct found_options *f, const char *name, const char *value)
{
	struct found_option *o;

	f->list = mem_resize(f->list, (f->count + 1) * sizeof *f->list);
	o = &f->list[f->count++];
	*o = (struct found_option){.value = mem_strdup(value != NULL ? value : "ON"), .has_value = value != NULL};
	o->is_loose = fnmatch("loose[-_]*", name, 0) == 0;
	if (o->is_loose)
		name += strlen("loose_");
	for (size_t i = 0; i + 1 < sizeof o->name && name[i] != '\0' && name[i] != '='; i++)
		o->name[i] = (char)(name[i] == '-' ? '_' : tolower((unsigned char)name[i]));
	return o;
}

static void add_assignment(struct found_options *f, const char *text)
{
	const char *equals = strchr(text, '=');

	add(f, text, equals != NULL ? equals + 1 : NULL);
}

static const char *option_of(const char *variable)
{
	static const char *const names[][2] = {{"time_zone", "default_time_zone"},
	                                       {"tx_isolation", "transaction_isolation"},
	                                       {"tx_read_only", "transaction_read_only"},
	                                       {"storage_engine", "default_storage_engine"}};

	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(variable, names[i][0]) == 0)
			return names[i][1];
	return variable;
}

/* The output is a heading, then "--NAME=VALUE " for each option, without quotes. */
static void add_printed(char *output, struct found_options *f)
{
	char *at = strstr(output, "\n--"), *end = strrchr(output, ' ');

	if (at == NULL || end == NULL)
		return;
	*end = '\0';
	while (at != NULL) {
		const char *option = at + 3;

		do
			at = strstr(at + 1, " --");
		while (at != NULL && !isalpha((unsigned char)at[3]));
		if (at != NULL)
			*at = '\0';
		add_assignment(f, option);
	}
}

/* Only the server's program knows which files and groups it reads. */
static int add_files(struct driver_ctx *ctx, const struct survey *s, struct found_options *f, struct err *e)
{
	static const char *const variables[] =
	        {"HOME", "MYSQL_HOME", "MARIADB_HOME", "MYSQL_GROUP_SUFFIX", "MARIADB_GROUP_SUFFIX", "LD_LIBRARY_PATH"};
	char program[MY_PATH_SIZE];
	const char *argv[FILE_OPTIONS_MAX + 6] = {"/usr/bin/env", "-C", "/", program}, *dir = survey_variable(s, "PWD");
	const struct tool t = {.argv = argv, .limit_ms = LIMIT_MS, .name = my_of(ctx)->f->program};
	AUTO(buf_done) struct buf output = {};
	size_t count = 4;

	TRY(my_find_program(ctx, t.name, program, e));
	for (size_t i = 0; i < countof(variables); i++)
		if (survey_variable(s, variables[i]) != NULL && setenv(variables[i], survey_variable(s, variables[i]), 1) != 0)
			return err_sys(e, errno, "environment");
	for (const char *a = NULL; count < FILE_OPTIONS_MAX + 4 && (a = survey_next(&s->arguments, a)) != NULL;) {
		if (strcmp(a, "--no-defaults") == 0)
			return ERR_OK;
		if (fnmatch(FILE_OPTIONS, a, FNM_EXTMATCH) == 0)
			argv[count++] = a;
		if (dir != NULL && fnmatch("--defaults-*file=[!/]*", a, 0) == 0)
			argv[2] = dir;
	}
	argv[count] = "--print-defaults";
	buf_puts(&output, "");
	int rc = tool_run(&t, &output, e);
	if (rc == ERR_OK)
		add_printed(output.data, f);
	else if (output.len > 0)
		return err_set(e, ERR_REFUSED, "the OS user \"%s\" cannot read the server's option files: %.*s",
		               my_of(ctx)->user, (int)strcspn(output.data, "\n"), output.data);
	return rc;
}

static const char *long_name(char letter)
{
	static const char *const names[][2] = {{"a", "ansi"},        {"b", "basedir"}, {"C", "character_set_server"},
	                                       {"D", "daemonize"},   {"h", "datadir"}, {"P", "port"},
	                                       {"r", "chroot"},      {"t", "tmpdir"},  {"u", "user"},
	                                       {"W", "log_warnings"}};

	for (size_t i = 0; i < countof(names); i++)
		if (names[i][0][0] == letter)
			return names[i][1];
	return NULL;
}

static void add_arguments(struct survey *s, struct found_options *f)
{
	for (const char *a = NULL; (a = survey_next(&s->arguments, a)) != NULL;) {
		const char *value = survey_next(&s->arguments, a);

		if (a[0] != '-' || fnmatch(FILE_OPTIONS, a, FNM_EXTMATCH) == 0)
			continue;
		if (value != NULL && (value[0] == '-' || value[0] == '\0'))
			value = NULL;
		if (a[1] == '-' && strchr(a, '=') != NULL)
			add_assignment(f, a + 2);
		else if (a[1] == '-')
			add(f, a + 2, value);
		else if (long_name(a[1]) != NULL)
			add(f, long_name(a[1]), a[2] != '\0' ? a + 2 : value);
		else
			survey_add(s, s->differences, "the server's option %s is not carried over", a);
	}
}

/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
static void add_persisted(json_t *section, struct found_options *f)
{
	const char *name;
	json_t *entry;

	json_object_foreach(section, name, entry) {
		if (json_object_get(entry, "Value") != NULL)
			add(f, option_of(name), object_text(entry, "Value"))->is_variable = true;
		else
			add_persisted(entry, f);
	}
}

int found_add_startup(struct driver_ctx *ctx, struct survey *s, struct found_options *f, struct err *e)
{
	static const char *const variables[][2] = {{"MYSQL_TCP_PORT", "port"},
	                                           {"MYSQL_UNIX_PORT", "socket"},
	                                           {"TMPDIR", "tmpdir"}};
	const char *unit_options = survey_variable(s, "MYSQLD_OPTS");
	char path[MY_PATH_SIZE];

	for (const char *at = unit_options; s->pid == 0 && at != NULL && *at != '\0'; at++)
		buf_add(&s->arguments, *at == ' ' ? "" : at, 1);
	for (size_t i = 0; i < countof(variables); i++)
		if (survey_variable(s, variables[i][0]) != NULL)
			add(f, variables[i][1], survey_variable(s, variables[i][0]));
	TRY(add_files(ctx, s, f, e));
	add_arguments(s, f);
	const char *load = found_get(f, "persisted_globals_load");
	if (load != NULL && fnmatch("@(0|off|false)", load, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/mysqld-auto.cnf", ctx->inst->data_dir);
	json_auto_t *persisted = json_load_file(path, 0, NULL);
	add_persisted(persisted, f);
	return ERR_OK;
}

/* MariaDB lists its named key caches apart from the variables. */
static int add_key_caches(MYSQL *conn, struct found_options *f, struct err *e)
{
	static const char sql[] =
	        "SELECT CONCAT(key_cache_name, '.key_buffer_size'), full_size FROM information_schema.key_caches "
	        "WHERE key_cache_name <> 'default' AND segment_number IS NULL";
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(my_run(conn, sql, LIMIT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL)
		add(f, row[0], row[1]);
	return ERR_OK;
}

/* SET GLOBAL of either changes both, but only that one is reported as changed. */
static int add_character_set(MYSQL *conn, struct found_options *f, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(my_run(conn, "SELECT @@global.character_set_server, @@global.collation_server", LIMIT_MS, &r, e));
	if ((row = mysql_fetch_row(r)) != NULL) {
		add(f, "character_set_server", row[0]);
		add(f, "collation_server", row[1]);
	}
	return ERR_OK;
}

static void add_statement(struct survey *s, const char *name, const char *value)
{
	AUTO(buf_done) struct buf literal = {};

	if (fnmatch("?(-)+([0-9])?(.+([0-9]))", value, FNM_EXTMATCH) == 0)
		buf_puts(&literal, value);
	else
		my_add_literal(&literal, value);
	survey_add(s, s->statements, "SET GLOBAL %s=%s", name, literal.data);
}

int found_add_running(struct driver_ctx *ctx, MYSQL *conn, struct survey *s, struct found_options *f, struct err *e)
{
	static const char mariadb[] = "SELECT LOWER(variable_name), global_value, global_value_origin = 'SQL' FROM "
	                              "information_schema.system_variables WHERE global_value_origin IN ('CONFIG', 'SQL') "
	                              "ORDER BY 1";
	static const char mysql[] = "SELECT variable_name, variable_value, variable_source = 'DYNAMIC' FROM "
	                            "performance_schema.variables_info JOIN performance_schema.global_variables USING "
	                            "(variable_name) WHERE variable_source NOT IN ('COMPILED', 'COMMAND_LINE') ORDER BY 1";
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(my_run(conn, my_of(ctx)->f->is_mariadb ? mariadb : mysql, LIMIT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *name = option_of(row[0]), *known = found_get(f, name);

		if (row[1] == NULL || fnmatch(NOT_SETTINGS, name, FNM_EXTMATCH) == 0)
			continue;
		if (row[2][0] == '1')
			add_statement(s, row[0], row[1]);
		if (row[2][0] == '1' && fnmatch("@(character_set|collation)_server", name, FNM_EXTMATCH) == 0)
			TRY(add_character_set(conn, f, e));
		else if (known == NULL || (row[2][0] == '1' && strcmp(known, row[1]) != 0))
			add(f, name, row[1])->is_variable = true;
	}
	if (my_of(ctx)->f->is_mariadb)
		TRY(add_key_caches(conn, f, e));
	return ERR_OK;
}
