#include "drivers/pgbase/check/survey_conf.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/check/hba_rule.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <getopt.h>
#include <glob.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define FILE_MAX      (1 << 20)
#define ARGUMENTS_MAX 1024
#define MAIN_CONF     "postgresql.conf"
#define AUTO_CONF     "postgresql.auto.conf"

/* Settings whose value is a path, which may be relative to the data directory. */
#define PATHS    "@(ssl_*_file|ssl_crl_dir|krb_server_keyfile|log_directory|audit_directory|archive_dest)"
#define COMMANDS "@(archive_command|ssl_passphrase_command)"
/* Settings that name files of the service that is replaced. pg_ident.conf is copied to its default place. */
#define DROPPED "@(config_file|ident_file|external_pid_file|stats_temp_directory)"

static bool is_one_of(const char *name, const char *pattern)
{
	return fnmatch(pattern, name, FNM_EXTMATCH) == 0;
}

static bool is_data_dir(const struct driver_ctx *ctx, const char *path)
{
	const char *rest = path != NULL ? survey_inside(ctx, path) : NULL;

	return rest != NULL && rest[0] == '\0';
}

/* --- the command line --- */

/* postmaster.opts has the last server's command line, also if that has stopped: PROGRAM "ARGUMENT" "ARGUMENT" */
static int split_arguments(char *text, char **argv)
{
	char *at = strstr(text, " \""), *end = strrchr(text, '"');
	int argc = 1;

	argv[0] = text;
	if (at == NULL || end == at + 1)
		return argc;
	*end = '\0';
	argv[argc++] = at + 2;
	while (argc < ARGUMENTS_MAX && (at = strstr(argv[argc - 1], "\" \"")) != NULL) {
		*at = '\0';
		argv[argc++] = at + 3;
	}
	return argc;
}

static void add_option(struct survey *s, int letter, char *argument, struct buf *options)
{
	static const struct {
		int letter;
		const char *name, *value;
	} short_options[] = {{'B', "shared_buffers", NULL},
	                     {'N', "max_connections", NULL},
	                     {'S', "work_mem", NULL},
	                     {'p', "port", NULL},
	                     {'h', "listen_addresses", NULL},
	                     {'i', "listen_addresses", "*"},
	                     {'l', "ssl", "on"},
	                     {'F', "fsync", "off"},
	                     {'e', "datestyle", "euro"}};

	for (size_t i = 0; i < countof(short_options); i++) {
		if (short_options[i].letter == letter) {
			pg_conf_add(options, short_options[i].name, argument != NULL ? argument : short_options[i].value);
			return;
		}
	}
	if ((letter == 'c' || letter == '-') && strchr(argument, '=') != NULL) {
		char *name = strsep(&argument, "=");

		for (char *at = name; *at != '\0'; at++)
			*at = (char)(*at == '-' ? '_' : tolower((unsigned char)*at));
		pg_conf_add(options, name, argument);
	} else if (strchr("-kM", letter) == NULL) { /* the socket's directory and openGauss's modes are managed */
		survey_add(s, s->differences, "the server's option -%c is not carried over", letter == '?' ? optopt : letter);
	}
}

static void read_command_line(const struct driver_ctx *ctx, struct survey *s, char *dir, struct buf *options)
{
	char path[DRIVER_PATH_SIZE], *argv[ARGUMENTS_MAX + 1] = {NULL};
	const char *variable = survey_variable(s, "PGDATA");
	AUTO(buf_done) struct buf text = {};
	int argc, letter;

	str_copy(dir, PATH_MAX, variable != NULL ? variable : "");
	/* The command line of a managed server has nothing of the user's. */
	if (file_read_tail(pg_data_path(ctx, "postmaster.opts", path), FILE_MAX, &text, NULL) == ERR_OK && text.len > 0 &&
	    fnmatch("*config_file=*/dbd/*/" PG_CONF "\"*", text.data, 0) != 0) {
		argc = split_arguments(text.data, argv);
		optind = opterr = 0;
		while ((letter = getopt(argc, argv, "B:c:D:d:eFf:h:ik:lM:N:p:r:S:t:W:-:")) != -1) {
			if (letter == 'D')
				str_copy(dir, PATH_MAX, optarg);
			else
				add_option(s, letter, optarg, options);
		}
	}
}

/* --- the files --- */

static bool names_data_dir(const struct driver_ctx *ctx, const char *file)
{
	AUTO(buf_done) struct buf values = {};

	pg_conf_add_file(&values, file);
	return is_data_dir(ctx, pg_conf_get(&values, "data_directory"));
}

void survey_conf_find_debian(const struct driver_ctx *ctx, char ret[PATH_MAX])
{
	AUTO(globfree) glob_t debian = {};

	if (glob("/etc/postgresql/*/*/" MAIN_CONF, 0, NULL, &debian) == 0)
		for (size_t i = 0; i < debian.gl_pathc; i++)
			if (names_data_dir(ctx, debian.gl_pathv[i]))
				str_copy(ret, PATH_MAX, debian.gl_pathv[i]);
}

/* A copy of a data directory has the command line of the original, whose file is used only if there is no other. */
static void find_main_file(const struct driver_ctx *ctx, const struct survey *s, const char *option, char *dir, char *ret)
{
	char own[DRIVER_PATH_SIZE];

	if (dir[0] != '/')
		str_copy(dir, PATH_MAX, ctx->inst->data_dir);
	snprintf(ret, PATH_MAX, "%.4000s/" MAIN_CONF, dir);
	if (option != NULL && option[0] != '/' && survey_variable(s, "PWD") != NULL)
		snprintf(ret, PATH_MAX, "%s/%s", survey_variable(s, "PWD"), option);
	else if (option != NULL)
		str_copy(ret, PATH_MAX, option);
	if (s->pid != 0 || (file_exists(ret) && (is_data_dir(ctx, dir) || names_data_dir(ctx, ret))))
		return;
	str_copy(dir, PATH_MAX, ctx->inst->data_dir);
	if (file_exists(pg_data_path(ctx, MAIN_CONF, own)))
		str_copy(ret, PATH_MAX, own);
	survey_conf_find_debian(ctx, ret);
}

struct copy {
	const struct driver_ctx *ctx;
	struct buf *text;
	bool is_needed; /* the original would not work in another data directory */
};

static void add_setting(struct copy *c, const char *name, const char *value)
{
	const char *inside = is_one_of(name, PATHS) ? survey_inside(c->ctx, value) : NULL;

	if (inside != NULL)
		value = inside[0] != '\0' ? inside : ".";
	buf_printf(c->text, "%s%s = ", is_one_of(name, DROPPED) ? "#" : "", name);
	pg_add_setting(c->text, value);
	buf_puts(c->text, "\n");
	c->is_needed = true;
}

static void copy_line(void *arg, const struct pg_conf_line *line)
{
	struct copy *c = arg;
	char real[PATH_MAX];
	const char *zone = nullptr;

	/* Before version 12, initdb may have chosen this name, which means another zone on each host. */
	if (is_one_of(line->name, "?(log_)timezone") && strcasecmp(line->value, "localtime") == 0)
		zone = survey_find_host_zone(real);
	if (zone != nullptr) {
		add_setting(c, line->name, zone);
		return;
	}
	if (line->name[0] != '\0' && (realpath(line->file, real) == NULL || survey_inside(c->ctx, real) == NULL))
		c->is_needed = true;
	if (line->is_include && (line->value[0] == '/' || strstr(line->value, "..") != NULL))
		c->is_needed = true;
	if (is_one_of(line->name, DROPPED) || (is_one_of(line->name, PATHS) && survey_inside(c->ctx, line->value) != NULL))
		add_setting(c, line->name, line->value);
	else
		buf_printf(c->text, "%s%.*s\n", line->is_include ? "# copied below: " : "", (int)strcspn(line->text, "\n"),
		           line->text);
}

/* The command line overrides ALTER SYSTEM, so an option replaces a value in that file too. */
static void copy_files(const struct driver_ctx *ctx, struct survey *s, const char *file, const struct buf *options,
                       struct buf *text)
{
	AUTO(buf_done) struct buf auto_text = {}, altered = {};
	struct copy conf = {ctx, text, false}, automatic = {ctx, &auto_text, false};
	char path[DRIVER_PATH_SIZE];

	buf_puts(text, "");
	pg_conf_visit(file, copy_line, &conf);
	pg_conf_visit(pg_data_path(ctx, AUTO_CONF, path), copy_line, &automatic);
	pg_conf_add_auto(&altered, ctx);
	for (const char *name = NULL; (name = pg_conf_next(options, name)) != NULL;) {
		add_setting(&conf, name, pg_conf_get(options, name));
		if (pg_conf_get(&altered, name) != NULL)
			add_setting(&automatic, name, pg_conf_get(options, name));
	}
	if (conf.is_needed || !pg_data_has(ctx, MAIN_CONF)) {
		survey_add_file(s, MAIN_CONF, text);
		survey_add(s, s->differences, "the settings are merged into %s; no other file that %s includes is read",
		           pg_data_path(ctx, MAIN_CONF, path), file);
	}
	if (automatic.is_needed)
		survey_add_file(s, AUTO_CONF, &auto_text);
}

/* --- what other hosts need --- */

static void require_for_word(struct survey *s, char *word)
{
	static const char *const program_dirs[] = {"/usr/local/bin", "/usr/bin"};
	char path[PATH_MAX], *variable = strpbrk(word, "%$*");

	if (variable != NULL) {
		*variable = '\0';
		survey_require_parent(s, word);
	} else if (word[0] == '/' && access(word, W_OK) == 0 && access(word, X_OK) != 0) {
		survey_require_parent(s, word); /* such as the command's log */
	} else if (word[0] == '/') {
		survey_require(s, word);
	} else {
		for (size_t i = 0; isalpha((unsigned char)word[0]) && i < countof(program_dirs); i++) {
			snprintf(path, sizeof path, "%s/%s", program_dirs[i], word);
			survey_require(s, path);
		}
	}
}

static void require_library(const struct driver_ctx *ctx, struct survey *s, const char *name)
{
	static const char *const dirs[] = {"../lib", "../lib/postgresql", "../lib64/pgsql"};
	const char *suffix = strstr(name, ".so") == NULL ? ".so" : "";
	char path[PATH_MAX];

	if (strncmp(name, "$libdir/", strlen("$libdir/")) == 0)
		name += strlen("$libdir/");
	snprintf(path, sizeof path, "%s%s", name, suffix);
	survey_require(s, path);
	for (size_t i = 0; i < countof(dirs); i++) {
		snprintf(path, sizeof path, "%s/%s/%s%s", ctx->inst->bin_dir, dirs[i], name, suffix);
		if (file_exists(path))
			survey_add(s, s->required_paths, "%s/%s%s", dirs[i], name, suffix);
	}
}

static bool is_in_use(const struct buf *values, const char *name)
{
	static const char *const switches[][2] = {{"ssl_*", "ssl"},
	                                          {"*archive_*", "archive_mode"},
	                                          {"log_directory", "logging_collector"}};

	for (size_t i = 0; i < countof(switches); i++)
		if (is_one_of(name, switches[i][0]))
			return pg_conf_get(values, switches[i][1]) != NULL && !pg_conf_is(values, switches[i][1], "off");
	return true;
}

static void require_for_setting(const struct driver_ctx *ctx, struct survey *s, const char *name, const char *value)
{
	AUTO(free_local) char *copy = mem_strdup(value);
	char *rest = copy;

	/* A host without Debian's self-signed certificate gets the node's. */
	if ((is_one_of(name, PATHS) && survey_inside(ctx, value) == NULL && strstr(value, "ssl-cert-snakeoil") == NULL) ||
	    strchr(name, '.') != NULL)
		survey_require(s, value);
	while (rest != NULL) {
		const char *ends = " \t,;&|<>()=`";

		if (*rest == '"' || *rest == '\'')
			ends = *rest++ == '"' ? "\"" : "'";
		char *word = strsep(&rest, ends);
		if (is_one_of(name, COMMANDS))
			require_for_word(s, word);
		else if (is_one_of(name, "@(*_preload_libraries|archive_library)"))
			require_library(ctx, s, word);
	}
}

static void require_tablespaces(const struct driver_ctx *ctx, struct survey *s)
{
	char pattern[DRIVER_PATH_SIZE];
	AUTO(globfree) glob_t links = {};

	if (glob(pg_data_path(ctx, "pg_tblspc/*", pattern), 0, NULL, &links) != 0)
		return;
	for (size_t i = 0; i < links.gl_pathc; i++) {
		char target[PATH_MAX] = "";

		if (readlink(links.gl_pathv[i], target, sizeof target - 1) > 0 && survey_inside(ctx, target) == NULL)
			survey_require(s, target);
	}
}

int survey_conf_read(const struct driver_ctx *ctx, struct survey *s, struct survey_conf *c, struct err *e)
{
	char *file = c->file;
	AUTO(buf_done) struct buf options = {};

	read_command_line(ctx, s, c->dir, &options);
	find_main_file(ctx, s, pg_conf_get(&options, "config_file"), c->dir, file);
	if (survey_variable(s, "PGPORT") != NULL)
		pg_conf_add(&c->values, "port", survey_variable(s, "PGPORT"));
	pg_conf_add_file(&c->values, file);
	pg_conf_add_auto(&c->values, ctx);
	if (options.len > 0)
		buf_add(&c->values, options.data, options.len);
	copy_files(ctx, s, file, &options, &c->text);
	if (access(file, R_OK) != 0)
		return err_sys(e, errno, "could not read its configuration, %s", file);
	if (pg_conf_get(&c->values, "port") != NULL)
		s->port = (unsigned)strtoul(pg_conf_get(&c->values, "port"), NULL, 0);
	require_tablespaces(ctx, s);
	for (const char *name = NULL; (name = pg_conf_next(&c->values, name)) != NULL;)
		if (is_in_use(&c->values, name))
			require_for_setting(ctx, s, name, pg_conf_get(&c->values, name));
	const char *listen = pg_conf_get(&c->values, "listen_addresses");
	survey_add_listen(s, listen != NULL ? listen : "localhost");
	survey_add(s, s->differences, "the Unix socket moves to %s, which only %s can use; other local clients need TCP",
	           ctx->socket_dir, ctx->inst->os_user);
	return file_write(driver_path(ctx, MAIN_CONF, c->staged), c->text.data, c->text.len, e);
}

void survey_conf_add_logins(struct survey *s, const char *rules)
{
	/* With ident, the client's host says who the user is. */
	static const char checked[] = "scram-sha-256|md5|password|sha256|sm3|cert|gss|krb5|ldap|radius|pam|oauth";
	AUTO(free_local) char *copy = mem_strdup(rules != NULL ? rules : "");
	char *rest = copy;

	s->logins = json_array();
	while (rest != NULL) {
		AUTO(buf_done) struct buf name = {};
		struct hba_rule r;

		if (!hba_rule_parse(strsep(&rest, "\n"), &r) || strcmp(r.method, "reject") == 0)
			continue;
		bool is_local = hba_rule_is_local(&r);
		buf_printf(&name, "%s %s %s %s %s", r.type, r.database, r.user, r.address, r.method);
		survey_add_login(s, name.data, is_local,
		                 str_is_one_of(r.method, checked) || r.needs_certificate ||
		                         (is_local && strcmp(r.method, "ident") == 0));
	}
}

struct origin {
	unsigned long lines_left;
	struct buf place;
};

/* copy_line writes one line for each that it visits. */
static void find_origin(void *arg, const struct pg_conf_line *line)
{
	struct origin *o = arg;

	if (o->lines_left > 0 && --o->lines_left == 0)
		buf_printf(&o->place, "%s\" line %u", line->file, line->number);
}

int survey_conf_locate(const struct survey_conf *c, struct err *e)
{
	char mark[DRIVER_PATH_SIZE + 8], *at, *rest;
	struct origin o = {0};
	struct err said = *e;

	snprintf(mark, sizeof mark, "%s\" line ", c->staged);
	at = strstr(said.text, mark);
	if (at == NULL)
		return (int)e->code;
	o.lines_left = strtoul(at + strlen(mark), &rest, 10);
	pg_conf_visit(c->file, find_origin, &o);
	if (o.place.len > 0)
		(void)err_set(e, said.code, "%.*s%s%s", (int)(at - said.text), said.text, o.place.data, rest);
	buf_done(&o.place);
	return (int)e->code;
}

void survey_conf_done(struct survey_conf *c)
{
	buf_done(&c->text);
	buf_done(&c->values);
}
