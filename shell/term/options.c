#include "shell/term/options.h"

#include "core/base/units.h"
#include "shell/term/text.h"

#include <getopt.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_SOCKET        "/run/mha4rdb/api.sock"
#define DEFAULT_NODE          "http://127.0.0.1:7400"
#define DEFAULT_TLS_DIR       ".mha4rdb" /* under $HOME */
#define DEFAULT_SQL_PORT      "5433"
#define DEFAULT_EVENTS        50
#define DEFAULT_WATCH_SECONDS 2
#define MAX_NUMBER            10000
#define LONG_CODE             256 /* getopt's code of a long option: this + its row */

/* Where a plain option goes: a flag or a text of struct options. What is checked first has no place here. */
#define FLAG(member) .flag = offsetof(struct options, member)
#define TEXT(member) .text = offsetof(struct options, member)
#define CHECKED      .flag = 0, .text = 0

struct option_row {
	uint64_t bit;
	int letter; /* 0: none */
	int has_arg;
	const char *name, *arg, *help;
	size_t flag, text; /* 0: not one */
};

static const struct option_row rows[] = {
        {OPT_NODE, 'n', 1, "--node", "URL,...",
         "nodes to try, in order: https://HOST:7400 or unix:PATH (default: $MHA_NODE, or the local node)", TEXT(nodes)},
        {OPT_TLS_DIR, 0, 1, "--tls-dir", "DIR",
         "directory with ca.pem, admin.pem and admin.key (default: $MHA_TLS_DIR, or ~/.mha4rdb)", TEXT(tls_dir)},
        {OPT_FORMAT, 'f', 1, "--format", "FORMAT", "table, json or csv; after \"sql\", use the long form --format", CHECKED},
        {OPT_YES, 'y', 0, "--yes", "", "do not prompt before interrupting clients or risking data", FLAG(yes)},
        {OPT_WATCH, 0, 2, "--watch", "=SECONDS", "repeat the command (default: every 2 seconds)", CHECKED},
        {OPT_TO, 0, 1, "--to", "NODE", "node to promote (default: the best candidate)", TEXT(to)},
        {OPT_RESTORE, 0, 1, "--restore", "FILE", "restore this backup (a file on the node) into the new cluster",
         TEXT(restore)},
        {OPT_DIALECT, 0, 1, "--dialect", "NAME", "SQL dialect of the new store: postgresql (default) or sqlite", TEXT(dialect)},
        {OPT_FORCE, 0, 0, "--force", "", "proceed even if acknowledged transactions may be lost", FLAG(force)},
        {OPT_CONFIRM, 0, 1, "--confirm", "GROUP",
         "confirm --force in scripts by giving the group name; --yes is not sufficient", TEXT(confirm)},
        {OPT_AT, 0, 1, "--at", "TIME", "schedule for a later time: 23:30 (local), \"2030-01-31 23:30:15 +08:00\" or +90m",
         TEXT(at)},
        {OPT_RATE, 0, 1, "--rate", "SIZE", "read at most this much per second, such as 50MB (default: the policy verify_rate)",
         TEXT(rate)},
        {OPT_CREDENTIALS, 0, 1, "--credentials", "FILE", "NAME=VALUE lines, such as RESTIC_PASSWORD (default: the environment)",
         TEXT(credentials)},
        {OPT_TIME, 0, 1, "--time", "TIME", "restore to 14:30, \"2030-01-31 14:30:05 +08:00\" or \"10 minutes ago\"",
         TEXT(time)},
        {OPT_BACKUP, 0, 1, "--backup", "NAME", "restore this backup; with another target, start from it", TEXT(backup)},
        {OPT_POINT, 0, 1, "--point", "NAME", "restore the backup of this restore point", TEXT(point)},
        {OPT_POSITION, 0, 1, "--position", "POSITION", "restore to this LSN or GTID", TEXT(position)},
        {OPT_LATEST, 0, 0, "--latest", "", "restore the latest state", FLAG(latest)},
        {OPT_UNDO, 0, 0, "--undo", "", "return to the state before the last restore or upgrade", FLAG(undo)},
        {OPT_CHECK, 0, 0, "--check", "", "only check, and change nothing", FLAG(check)},
        {OPT_AS, 0, 1, "--as", "NAME", "restore into a new group of this name", TEXT(as)},
        {OPT_NO_WAIT, 0, 0, "--no-wait", "", "return once the request is accepted, without its outcome", FLAG(no_wait)},
        {OPT_WAIT, 0, 0, "--wait", "", "wait until the health is ok, also for a node that is starting", FLAG(wait)},
        {OPT_TIMEOUT, 0, 1, "--timeout", "TIME", "with --wait: give up after this time, such as 90s or 1h (default: 10m)",
         TEXT(timeout)},
        {OPT_ENGINE, 0, 1, "--engine", "NAME", "an entry of `engines` in node.yaml (default: the group's entry of `instances`)",
         TEXT(engine)},
        {OPT_PORT, 0, 1, "--port", "PORT", "port of the group's servers (default: 5432 or 3306; with --as, the next free one)",
         TEXT(port)},
        {OPT_VIP, 0, 1, "--vip", "ADDRESS", "a VIP for the group's primary", TEXT(vip)},
        {OPT_FOLLOW, 0, 0, "--follow", "", "keep printing new events as they occur", FLAG(follow)},
        {OPT_AFTER, 0, 1, "--after", "ID", "show only entries with a higher ID", CHECKED},
        {OPT_SINCE, 0, 1, "--since", "TIME", "show all events since 14:30 or \"2030-01-31 14:30\", or of the last 2h",
         TEXT(since)},
        {OPT_LIMIT, 0, 1, "--limit", "N", "show at most N entries (default: 50)", CHECKED},
        {OPT_ROLE, 0, 1, "--role", "ROLE",
         "for a node: data (default) or arbiter; for an API token: read (default), operate or admin", TEXT(role)},
        {OPT_TTL, 0, 1, "--ttl", "TIME", "token lifetime, such as 90s, 30m, 1h or 2d (default for a join token: 1h)",
         TEXT(ttl)},
        {OPT_OVERLAP, 0, 1, "--overlap", "TIME", "how long clients still see the old CA, such as 0, 2h or 7d (default: 1d)",
         TEXT(overlap)},
        {OPT_IF_NOT_EXISTS, 0, 0, "--if-not-exists", "", "succeed without a change if the same thing exists already",
         FLAG(if_not_exists)},
        {OPT_SERVER_LOGS, 0, 0, "--server-logs", "", "add the database servers' logs, which may contain data and passwords",
         FLAG(server_logs)},
        {OPT_EFFECTIVE, 0, 0, "--effective", "", "show what applies to this host's server, with the sources; run it as root",
         FLAG(effective)},
        {OPT_OUT, 0, 1, "--out", "DIR", "output directory", TEXT(out_dir)},
        {OPT_DAYS, 0, 1, "--days", "N", "validity in days (default: the cluster policy)", CHECKED},
        {OPT_SET, 0, 1, "--set", "NAME=VALUE", "set a parameter, or remove it with NAME= (repeatable)", CHECKED},
        {OPT_COMMAND, 'c', 1, "--command", "SQL", "run this SQL and exit", TEXT(command)},
        {OPT_FILE, 0, 1, "--file", "FILE", "run the statements in FILE (also -f; - is standard input)", TEXT(file)},
        {OPT_DATABASE, 'd', 1, "--database", "NAME", "config (default), or mha for the cluster's metadata", TEXT(database)},
        {OPT_USER, 'U', 1, "--user", "NAME", "SQL user (default: your login name)", TEXT(user)},
        {OPT_SQL_HOST, 0, 1, "--sql-host", "HOST", "host of the SQL port (default: the hosts of --node)", TEXT(sql_host)},
        {OPT_SQL_PORT, 0, 1, "--sql-port", "PORT", "SQL port (default: " DEFAULT_SQL_PORT ")", TEXT(sql_port)},
        {OPT_HELP, 'h', 0, "--help", "", "show help for the command", CHECKED},
        {OPT_VERSION, 0, 0, "--version", "", "print the version", CHECKED},
};
#define ROW_COUNT (sizeof rows / sizeof rows[0])

static const char *from_environment(const char *name, const char *otherwise)
{
	const char *value = getenv(name);

	return value != NULL && value[0] != '\0' ? value : otherwise;
}

const char *options_default_nodes(void)
{
	return from_environment("MHA_NODE", access(DEFAULT_SOCKET, F_OK) == 0 ? "unix:" DEFAULT_SOCKET : DEFAULT_NODE);
}

void options_init(struct options *o)
{
	static char tls_dir[512];

	memset(o, 0, sizeof *o);
	o->nodes = options_default_nodes();
	snprintf(tls_dir, sizeof tls_dir, "%s/" DEFAULT_TLS_DIR, from_environment("HOME", "/root"));
	o->tls_dir = from_environment("MHA_TLS_DIR", tls_dir);
	o->database = "config";
	o->sql_port = DEFAULT_SQL_PORT;
	o->limit = DEFAULT_EVENTS;
}

const char *const *options_names(void)
{
	static const char *names[ROW_COUNT + 1];
	size_t i;

	for (i = 0; i < ROW_COUNT; i++)
		names[i] = rows[i].name;
	return names;
}

const char *options_name(uint64_t bits)
{
	size_t i;

	for (i = 0; i < ROW_COUNT; i++)
		if ((rows[i].bit & bits) != 0)
			return rows[i].name;
	return "";
}

bool options_takes_value(const char *word)
{
	size_t i;

	for (i = 0; i < ROW_COUNT; i++)
		if (strcmp(rows[i].name, word) == 0 || (word[0] == '-' && word[1] == rows[i].letter && word[2] == '\0'))
			return rows[i].has_arg == required_argument;
	return false;
}

void options_help(struct buf *b, uint64_t bits)
{
	const struct option_row *r;
	char left[64], term[72];
	size_t i;

	for (i = 0; i < ROW_COUNT; i++) {
		r = &rows[i];
		if ((r->bit & bits) == 0)
			continue;
		if (r->has_arg == optional_argument)
			snprintf(left, sizeof left, "%s[%s]", r->name, r->arg);
		else
			snprintf(left, sizeof left, "%s%s%s", r->name, r->has_arg == required_argument ? " " : "", r->arg);
		if (r->letter != 0)
			snprintf(term, sizeof term, "-%c, %s", r->letter, left);
		else
			snprintf(term, sizeof term, "    %s", left);
		text_add_help(b, term, r->help);
	}
}

/* getopt's two descriptions, made of our one. */
static void describe(struct option *longs, char *shorts)
{
	size_t i, n = 0;

	shorts[n++] = '-'; /* give words in their order, as code 1 */
	shorts[n++] = ':'; /* tell a missing argument from an unknown option */
	for (i = 0; i < ROW_COUNT; i++) {
		longs[i] = (struct option){rows[i].name + 2, rows[i].has_arg, NULL, LONG_CODE + (int)i};
		if (rows[i].letter == 0)
			continue;
		shorts[n++] = (char)rows[i].letter;
		if (rows[i].has_arg == required_argument)
			shorts[n++] = ':';
	}
	shorts[n] = '\0';
	longs[ROW_COUNT] = (struct option){0};
}

static const struct option_row *find_row_of_bit(uint64_t bit)
{
	size_t i;

	for (i = 0; i < ROW_COUNT; i++)
		if (rows[i].bit == bit)
			return &rows[i];
	return NULL;
}

/* The row of a code of getopt's; NULL for an unknown one. After the noun sql the letter f is --file, as in other SQL shells. */
static const struct option_row *find_row(const struct options *o, int code)
{
	size_t i;

	if (code >= LONG_CODE)
		return &rows[code - LONG_CODE];
	if (code == 'f' && o->word_count > 0 && strcmp(o->words[0], "sql") == 0)
		return find_row_of_bit(OPT_FILE);
	for (i = 0; i < ROW_COUNT; i++)
		if (rows[i].letter == code)
			return &rows[i];
	return NULL;
}

static int take_number(const struct option_row *r, struct options *o, const char *arg, struct err *e)
{
	uint64_t n = DEFAULT_WATCH_SECONDS, max = r->bit == OPT_AFTER ? INT64_MAX : r->bit == OPT_SQL_PORT ? 65535 : MAX_NUMBER;
	int rc;

	if (arg != NULL && (r->bit == OPT_DAYS || r->bit == OPT_WATCH)) {
		if (units_count(arg, r->bit == OPT_DAYS ? UNITS_DAY : UNITS_SECOND, 1, max, &n, e) != ERR_OK)
			return err_wrap(e, "%s", r->name);
	} else if (arg != NULL) {
		rc = str_to_u64(arg, r->name, r->bit == OPT_AFTER ? 0 : 1, max, &n, e);
		if (rc != ERR_OK)
			return rc;
	}
	if (r->bit == OPT_AFTER)
		o->after = n;
	else if (r->bit == OPT_LIMIT)
		o->limit = (unsigned)n;
	else if (r->bit == OPT_DAYS)
		o->days = (unsigned)n;
	else if (r->bit == OPT_WATCH)
		o->watch_seconds = (unsigned)n;
	return ERR_OK;
}

static int take_option(struct options *o, const struct option_row *r, const char *arg, struct err *e)
{
	o->given |= r->bit;
	if (r->flag != 0)
		*(bool *)((char *)o + r->flag) = true;
	if (r->text != 0)
		*(const char **)((char *)o + r->text) = arg;
	if (r->bit == OPT_SET) {
		if (o->set_count == OPTIONS_MAX_SETS)
			return err_set(e, ERR_INVAL, "--set can be given at most %d times: use --file", OPTIONS_MAX_SETS);
		o->sets[o->set_count++] = arg;
	}
	if (r->bit == OPT_FORMAT)
		return out_parse_format(arg, &o->format, e);
	if ((r->bit & (OPT_WATCH | OPT_AFTER | OPT_LIMIT | OPT_DAYS | OPT_SQL_PORT)) != 0)
		return take_number(r, o, arg, e);
	return ERR_OK;
}

static int take_word(struct options *o, const char *word, struct err *e)
{
	if (o->word_count == OPTIONS_MAX_WORDS)
		return err_set(e, ERR_INVAL, "too many arguments, starting at \"%s\"", word);
	o->words[o->word_count++] = word;
	return ERR_OK;
}

static int refuse_unknown(const char *typed, struct err *e)
{
	char name[64];
	const char *near;

	str_copy(name, sizeof name, typed);
	name[strcspn(name, "=")] = '\0';
	near = name[0] == '-' && name[1] == '-' ? text_nearest(name, options_names()) : NULL;
	if (near != NULL)
		return err_set(e, ERR_INVAL, "unknown option %s; did you mean %s?", name, near);
	return err_set(e, ERR_INVAL, "unknown option %s", name);
}

int options_parse(struct options *o, int argc, char *const *argv, struct err *e)
{
	struct option longs[ROW_COUNT + 1];
	char shorts[2 * ROW_COUNT + 3];
	const struct option_row *r;
	int code, rc = ERR_OK;

	describe(longs, shorts);
	o->given = 0;
	o->word_count = 0;
	o->set_count = 0;
	memset(o->words, 0, sizeof o->words);
	optind = 0; /* glibc: start over */
	opterr = 0;
	while (rc == ERR_OK && (code = getopt_long(argc, argv, shorts, longs, NULL)) != -1) {
		r = find_row(o, code);
		if (code == 1)
			rc = take_word(o, optarg, e);
		else if (code == ':')
			rc = err_set(e, ERR_INVAL, "option %s requires a value", argv[optind - 1]);
		else if (r != NULL)
			rc = take_option(o, r, optarg, e);
		else if (optopt > 0 && optopt < LONG_CODE)
			rc = err_set(e, ERR_INVAL, "unknown option -%c", optopt);
		else
			rc = refuse_unknown(argv[optind - 1], e);
	}
	o->program = NULL;
	if (optind < argc && o->word_count == 3 && strcmp(o->words[0], "lease") == 0 && strcmp(o->words[1], "run") == 0) {
		o->program = argv + optind;
		return rc;
	}
	while (rc == ERR_OK && optind < argc) /* after "--" */
		rc = take_word(o, argv[optind++], e);
	return rc;
}
