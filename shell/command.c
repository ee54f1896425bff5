#include "shell/command.h"

#include "core/base/clock.h"
#include "core/config/policy.h"
#include "shell/commands/backup.h"
#include "shell/commands/check.h"
#include "shell/commands/commands.h"
#include "shell/commands/existing.h"
#include "shell/commands/restore_point.h"
#include "shell/dump/store_export.h"
#include "shell/dump/store_import.h"
#include "shell/term/interrupt.h"
#include "shell/term/spelling.h"
#include "shell/term/text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAX_CANDIDATES 32
#define CLEAR_SCREEN   "\033[H\033[J"

static const struct command commands[] = {
        {"cluster", "init", "", "create a new cluster on this node (run once)", 0, 0,
         OPT_DIALECT | OPT_RESTORE | OPT_IF_NOT_EXISTS, cluster_init},
        {"cluster", "status", "", "show the health, alerts, leader, nodes, VIPs and groups", 0, 0, OPT_WATCH, cluster_status},
        {"cluster", "check", "", "report the health as a monitoring plugin: exit status 0 ok, 1 degraded, 2 down, 3 unknown", 0,
         0, OPT_WAIT | OPT_TIMEOUT, cluster_check},
        {"cluster", "topology", "", "show the replication topology and lag", 0, 0, OPT_WATCH, cluster_topology},
        {"cluster", "events", "", "show the event log", 0, 0, OPT_FOLLOW | OPT_AFTER | OPT_SINCE | OPT_LIMIT, cluster_events},
        {"cluster", "policy", "", "show the cluster-wide policies", 0, 0, 0, cluster_policy},
        {"cluster", "set", "POLICY VALUE", "set a cluster-wide policy", 2, 2, 0, cluster_set},
        {"cluster", "audit", "", "show the audit log of change requests", 0, 0, OPT_AFTER | OPT_LIMIT, cluster_audit},
        {"cluster", "stop", "", "stop all groups cleanly until the next boot, so that the hosts can be powered off", 0, 0, 0,
         cluster_stop},
        {"cluster", "start", "", "start the groups that `cluster stop` has stopped", 0, 0, 0, cluster_start},
        {"node", "list", "", "list nodes, their releases and when each was last seen", 0, 0, OPT_WATCH, node_list},
        {"node", "add", "[NODE]", "create a join token for `mhad join` on a new host", 0, 1,
         OPT_ROLE | OPT_TTL | OPT_IF_NOT_EXISTS, node_add},
        {"node", "remove", "NODE", "remove a node permanently, even if it is offline", 1, 1, 0, node_remove},
        {"node", "keep", "NODE", "cancel a pending node removal", 1, 1, 0, node_keep},
        {"node", "move", "NODE ADDRESS", "change the address of a stopped node", 2, 2, 0, node_move},
        {"node", "maintenance", "on|off NODE", "let a host go down: move its primaries, its VIPs and the leader away", 2, 2,
         OPT_FORCE, node_maintenance},
        {"node", "log-level", "NODE LEVEL", "set the log level (debug, info, warn, error) until mhad restarts", 2, 2, 0,
         node_log_level},
        {"group", "list", "", "list groups and their operations in progress", 0, 0, OPT_WATCH, group_list},
        {"group", "create", "GROUP [NODE]",
         "create a group; NODE is its first primary, and an existing database there is adopted", 1, 2,
         OPT_ENGINE | OPT_PORT | OPT_VIP | OPT_FORCE | OPT_NO_WAIT | OPT_IF_NOT_EXISTS, group_create},
        {"group", "remove", "GROUP", "stop a group's servers and remove it with its VIPs; the data is kept", 1, 1, OPT_NO_WAIT,
         group_remove},
        {"group", "stop", "GROUP", "stop a group's servers cleanly until `group start`", 1, 1, 0, group_stop},
        {"group", "start", "GROUP", "start a stopped group", 1, 1, 0, group_start},
        {"group", "switchover", "GROUP", "move the primary role to another node without data loss", 1, 1,
         OPT_TO | OPT_AT | OPT_FORCE, group_switchover},
        {"group", "failover", "GROUP", "fence the primary and promote a replica", 1, 1, OPT_TO | OPT_FORCE | OPT_CONFIRM,
         group_failover},
        {"group", "reinit", "GROUP NODE", "reinitialize a replica from a new base backup", 2, 2, OPT_NO_WAIT, group_reinit},
        {"group", "pause", "GROUP", "pause automatic failover and other automatic actions", 1, 1, 0, group_pause},
        {"group", "resume", "GROUP", "resume automatic failover and other automatic actions", 1, 1, 0, group_resume},
        {"group", "restart", "GROUP [NODE]", "rolling restart: replicas first, the primary last", 1, 2, OPT_AT | OPT_FORCE,
         group_restart},
        {"group", "verify", "GROUP", "compare the rows of all instances, and check their pages and indexes", 1, 1,
         OPT_AT | OPT_RATE | OPT_NO_WAIT, group_verify},
        {"group", "show-config", "GROUP [VERSION]", "show the group's settings and access rules", 1, 2,
         OPT_EFFECTIVE | OPT_FILE, group_show_config},
        {"group", "edit-config", "GROUP", "edit the configuration in $EDITOR, or with --set or --file; it is validated first",
         1, 1, OPT_SET | OPT_FILE | OPT_CHECK | OPT_NO_WAIT, group_edit_config},
        {"group", "diff", "GROUP [FROM [TO]]", "compare two configuration versions (default: the last two)", 1, 3, 0,
         group_diff},
        {"group", "history", "GROUP [OPERATION]", "list configuration versions, or the phases of one operation", 1, 2, 0,
         group_history},
        {"group", "operations", "GROUP", "list failovers, switchovers and restarts with their times, causes and results", 1, 1,
         OPT_LIMIT, group_operations},
        {"group", "rollback", "GROUP VERSION", "return to an earlier configuration version", 2, 2, OPT_NO_WAIT, group_rollback},
        {"group", "tag", "GROUP NODE KEY=VALUE", "set an instance tag; `help group tag` lists them", 3, 3, 0, group_tag},
        {"group", "policy", "GROUP [KEY=VALUE]", "show or set a policy; `help group policy` lists them", 1, 2, 0, group_policy},
        {"group", "cancel", "GROUP", "cancel a running verification, or else a scheduled operation or a rolling restart", 1, 1,
         0, group_cancel},
        {"group", "unblock", "GROUP", "reset failover_limit, restart_limit and the back-off, and dismiss a failed verification",
         1, 1, 0, group_unblock},
        {"group", "restore", "GROUP [NODE]", "restore from the backups, in place or into a new group", 1, 2,
         OPT_TIME | OPT_BACKUP | OPT_POSITION | OPT_LATEST | OPT_UNDO | OPT_AS | OPT_ENGINE | OPT_PORT | OPT_VIP | OPT_FORCE |
                 OPT_POINT | OPT_NO_WAIT,
         group_restore},
        {"group", "upgrade", "GROUP", "upgrade PostgreSQL to the major version of --to", 1, 1, OPT_TO | OPT_CHECK,
         group_upgrade},
        {"backup", "init", "REPOSITORY", "back up all groups and the store to a directory, SFTP or S3", 1, 1,
         OPT_CREDENTIALS | OPT_SET | OPT_FORCE | OPT_NO_WAIT | OPT_IF_NOT_EXISTS, backup_init},
        {"backup", "list", "[GROUP]", "list the backups and the restorable ranges", 0, 1, OPT_WATCH, backup_list},
        {"backup", "create", "[GROUP]", "take a base backup now", 0, 1, OPT_NO_WAIT, backup_create},
        {"backup", "drill", "[GROUP]", "restore into a temporary server and check it", 0, 1, OPT_NO_WAIT, backup_drill},
        {"backup", "cancel", "[GROUP]", "cancel a running backup, drill, restore or upgrade", 0, 1, 0, backup_cancel},
        {"backup", "set", "KEY=VALUE", "change backup settings; `help backup set` lists them", 1, 6, 0, backup_set},
        {"backup", "password", "", "change the repository's password to the given RESTIC_PASSWORD", 0, 0,
         OPT_CREDENTIALS | OPT_NO_WAIT, backup_password},
        {"backup", "stop", "", "stop all backups and keep the repository", 0, 0, 0, backup_stop},
        {"restore-point", "create", "NAME", "back up the running groups and the store, and keep these backups until deleted", 1,
         1, OPT_NO_WAIT | OPT_IF_NOT_EXISTS, restore_point_add},
        {"restore-point", "list", "", "list the restore points, and whether they are complete", 0, 0, OPT_WATCH,
         restore_point_list},
        {"restore-point", "delete", "NAME", "delete a restore point, so that its backups can expire", 1, 1, 0,
         restore_point_remove},
        {"store", "status", "", "show the size, schema version, last backup and free space per node", 0, 0, OPT_WATCH,
         store_status},
        {"store", "sessions", "", "list the SQL sessions of all nodes, and what blocks them", 0, 0, 0, store_sessions},
        {"store", "cancel", "PID", "cancel the running statement of an SQL session", 1, 1, 0, store_cancel},
        {"store", "terminate", "PID", "end an SQL session and roll back its transaction", 1, 1, 0, store_terminate},
        {"store", "backup", "", "back up the store on the leader and verify the backup", 0, 0, OPT_TO, store_backup},
        {"store", "restore", "", "restore the database config from a backup in the repository", 0, 0,
         OPT_TIME | OPT_BACKUP | OPT_POINT | OPT_UNDO | OPT_FORCE | OPT_NO_WAIT, store_restore},
        {"store", "normalize", "[apply]", "list stored values that are not in their type's canonical form, or rewrite them", 0,
         1, 0, store_normalize},
        {"store", "verify", "FILE", "verify a local backup file (no cluster required)", 1, 1, 0, store_verify},
        {"store", "import", "FILE", "add the tables of a SQLite file or dump (- for standard input) in one transaction", 1, 1,
         0, store_import},
        {"store", "export", "FILE [BACKUP]", "write the database or a backup as a SQLite file; as SQL for *.sql or -", 1, 2, 0,
         store_export},
        {"history", "list", "", "list the store's tables that have a history", 0, 0, 0, history_tables},
        {"history", "enable", "TABLE [SIZE]", "record the changes of a table, up to SIZE (default: 16MB)", 1, 2, 0,
         history_enable},
        {"history", "disable", "TABLE", "delete a table's history and stop recording", 1, 1, 0, history_disable},
        {"history", "show", "TABLE [COLUMN=VALUE]", "show who changed the rows of a table, or those with this value", 1, 2,
         OPT_AFTER | OPT_LIMIT, history_show},
        {"history", "follow", "TABLE", "print the changes of a table as they are committed", 1, 1, OPT_AFTER, history_follow},
        {"lease", "list", "[NAME]", "list the store's leases and their holders", 0, 1, OPT_WATCH, lease_list},
        {"lease", "run", "NAME -- COMMAND...", "run a command for as long as it holds a lease, and exit with its status", 1, 1,
         OPT_TTL | OPT_WAIT | OPT_TIMEOUT, lease_run},
        {"lease", "revoke", "NAME", "take a lease away from its holder", 1, 1, 0, lease_revoke},
        {"vip", "list", "", "list VIPs and the nodes that hold them", 0, 0, OPT_WATCH, vip_list},
        {"vip", "add", "ADDRESS GROUP|replica:GROUP|leader",
         "add a VIP that follows a group's primary, one of its replicas or the leader", 2, 2, OPT_NO_WAIT | OPT_IF_NOT_EXISTS,
         vip_add},
        {"vip", "remove", "ADDRESS", "remove a VIP and disconnect its clients", 1, 1, OPT_NO_WAIT, vip_remove},
        {"cert", "show", "", "list issued certificates", 0, 0, OPT_WATCH, cert_show},
        {"cert", "rotate", "[NODE]", "renew the certificate of one node or all nodes, without downtime", 0, 1, OPT_NO_WAIT,
         cert_rotate},
        {"cert", "issue", "NAME", "issue an administrator certificate", 1, 1, OPT_OUT | OPT_DAYS | OPT_IF_NOT_EXISTS,
         cert_issue},
        {"cert", "revoke", "SERIAL", "revoke a certificate", 1, 1, 0, cert_revoke},
        {"cert", "ca", "", "print the CA certificates that clients should trust", 0, 0, 0, cert_ca},
        {"cert", "replace-ca", "", "replace the CA, the key of the secrets and the repository's password", 0, 0,
         OPT_OVERLAP | OPT_CREDENTIALS | OPT_NO_WAIT, cert_replace_ca},
        {"cert", "token", "NODE", "create a token with which an offline node renews its certificate", 1, 1, OPT_TTL,
         cert_token},
        {"alert", "list", "", "list firing and recently resolved alerts", 0, 0, OPT_WATCH, alert_list},
        {"alert", "ack", "ID", "acknowledge an alert", 1, 1, 0, alert_ack},
        {"alert", "rules", "", "list alert rules", 0, 0, 0, alert_rules},
        {"alert", "rule", "NAME [EXPRESSION]",
         "set a rule, such as \"mha_replica_lag_bytes > 16MB for 2m critical\"; omit EXPRESSION to remove it", 1, 2,
         OPT_IF_NOT_EXISTS, alert_rule},
        {"alert", "sinks", "", "list alert destinations", 0, 0, 0, alert_sinks},
        {"alert", "sink", "NAME [URL|syslog|command]",
         "send alerts to a webhook, syslog or the on_alert hook; omit the target to remove the sink", 1, 2, OPT_IF_NOT_EXISTS,
         alert_sink},
        {"alert", "test", "[SINK]", "send a test notification to each sink, or to this one", 0, 1, 0, alert_test},
        {"token", "list", "", "list API tokens and unused join tokens", 0, 0, OPT_WATCH, token_list},
        {"token", "add", "NAME", "create an API token; --role read (default), operate or admin", 1, 1,
         OPT_ROLE | OPT_TTL | OPT_IF_NOT_EXISTS, token_add},
        {"token", "drop", "NAME", "revoke an API token or a join token", 1, 1, 0, token_drop},
        {"user", "list", "", "list SQL users", 0, 0, OPT_WATCH, user_list},
        {"user", "add", "NAME", "create an SQL user; prompts for the password or reads it from standard input", 1, 1,
         OPT_IF_NOT_EXISTS, user_add},
        {"user", "passwd", "NAME", "change a user's password", 1, 1, 0, user_passwd},
        {"user", "grant", "NAME PRIVILEGE [TABLE...]",
         "grant readonly, readwrite or admin on --database, superuser, or a list such as select,insert on tables", 2, 6, 0,
         user_grant},
        {"user", "revoke", "NAME PRIVILEGE [TABLE...]",
         "revoke a privilege and those that include it, or a list of privileges on tables", 2, 6, 0, user_revoke},
        {"user", "drop", "NAME", "drop a user and terminate its sessions", 1, 1, 0, user_drop},
        {"doctor", NULL, "GROUP [NODE.YAML]", "check a group's database server on this host (read-only) and print a report", 1,
         2, 0, doctor_command},
        {"support-bundle", NULL, "[FILE [NODE.YAML]]",
         "collect this host's status, events, logs and configuration in a tar file, without secrets", 0, 2, OPT_SERVER_LOGS,
         support_bundle},
        {"sql", NULL, "", "run SQL interactively, or from --command, --file or standard input", 0, 0, OPT_COMMAND | OPT_FILE,
         sql_command},
        {"complete", NULL, "LINE", "print completions for a mha-shell command line (used by bash and zsh)", 1, 1, 0,
         shell_complete},
        {"version", NULL, "", "print the version", 0, 0, 0, shell_version},
        {"help", NULL, "[NOUN [VERB]]", "show help for a command", 0, 2, 0, shell_help},
};
#define COMMAND_COUNT (sizeof commands / sizeof commands[0])

/* Options that have another meaning for one command than the table of options gives. */
static const struct special_option {
	int (*run)(struct shell *sh, const struct options *o, const char *const *args, struct err *e);
	uint64_t bit;
	const char *arg, *help;
} special_options[] = {
        {node_maintenance, OPT_FORCE, "",
         "proceed even if the cluster cannot serve without the host, or as `group switchover --force` would"},
        {group_switchover, OPT_FORCE, "",
         "proceed even if unlogged tables or slots are lost, or the replica's settings differ"},
        {group_restart, OPT_FORCE, "", "proceed even if MEMORY tables are emptied"},
        {group_create, OPT_FORCE, "", "create a removed group again on a node that may lack its latest data"},
        {group_show_config, OPT_FILE, "NODE.YAML", "with --effective: this host's node.yaml, if it is not in /etc/mha4rdb"},
        {group_edit_config, OPT_FILE, "FILE", "replace the configuration with the document in FILE"},
        {group_edit_config, OPT_CHECK, "", "validate, show the changes and whether they need a restart, and save nothing"},
        {group_restore, OPT_FORCE, "", "restore even if the result may lack commits from before the target"},
        {group_upgrade, OPT_TO, "VERSION", "the new major version, such as 17"},
        {backup_init, OPT_FORCE, "", "take the repository over from another cluster"},
        {backup_init, OPT_SET, "KEY=VALUE", "a setting of `backup set` (repeatable)"},
        {lease_run, OPT_TTL, "TIME", "the lease's time to live (default: 20s)"},
        {lease_run, OPT_WAIT, "", "wait while another holds the lease"},
        {lease_run, OPT_TIMEOUT, "TIME", "wait for at most this time, such as 90s or 1h"},
        {store_backup, OPT_TO, "NAME", "the backup's name, or an absolute path on the leader"},
        {store_restore, OPT_BACKUP, "NAME", "restore this backup"},
        {store_restore, OPT_FORCE, "", "with --time: restore even if the backups had not kept up until then"},
        {store_restore, OPT_UNDO, "", "return to the state before the last restore"},
};

const struct command *command_at(size_t i)
{
	return i < COMMAND_COUNT ? &commands[i] : NULL;
}

bool command_is_noun(const char *word)
{
	size_t i;

	for (i = 0; i < COMMAND_COUNT; i++)
		if (strcmp(commands[i].noun, word) == 0)
			return true;
	return false;
}

/* The nouns, or the verbs of one noun; cands has room for MAX_CANDIDATES. */
static void list_candidates(const char *noun, const char **cands)
{
	size_t i, n = 0;

	for (i = 0; i < COMMAND_COUNT && n + 1 < MAX_CANDIDATES; i++) {
		if (noun == NULL && (n == 0 || strcmp(cands[n - 1], commands[i].noun) != 0))
			cands[n++] = commands[i].noun;
		else if (noun != NULL && strcmp(commands[i].noun, noun) == 0 && commands[i].verb != NULL)
			cands[n++] = commands[i].verb;
	}
	cands[n] = NULL;
}

static void join(struct buf *b, const char *const *words)
{
	size_t i;

	for (i = 0; words[i] != NULL; i++)
		buf_printf(b, "%s%s", i > 0 ? ", " : "", words[i]);
}

/* Appends each command that has this verb. */
static void add_commands_of_verb(struct buf *b, const char *verb)
{
	for (size_t i = 0; i < COMMAND_COUNT; i++)
		if (commands[i].verb != NULL && strcmp(commands[i].verb, verb) == 0)
			buf_printf(b, "%s\"%s %s\"", b->len > 0 ? " or " : "", commands[i].noun, verb);
}

/* Say that there is no such noun (noun NULL) or verb of noun, and what there is. */
static int refuse_word(const char *noun, const char *word, struct err *e)
{
	const char *cands[MAX_CANDIDATES], *near;
	struct buf b = {0}, meant = {0};
	int rc;

	list_candidates(noun, cands);
	join(&b, cands);
	if (noun == NULL && word != NULL)
		add_commands_of_verb(&meant, word);
	near = word != NULL ? text_nearest(word, cands) : NULL;
	if (word == NULL)
		rc = err_set(e, ERR_INVAL, "%s requires a subcommand: %s", noun, b.data);
	else if (meant.len > 0)
		rc = err_set(e, ERR_INVAL, "unknown command \"%s\"; did you mean %s?", word, meant.data);
	else if (near != NULL)
		rc = err_set(e, ERR_INVAL, "unknown command \"%s%s%s\"; did you mean \"%s%s%s\"?", noun ? noun : "",
		             noun ? " " : "", word, noun ? noun : "", noun ? " " : "", near);
	else if (noun != NULL)
		rc = err_set(e, ERR_INVAL, "%s has no subcommand \"%s\"; valid subcommands: %s", noun, word, b.data);
	else
		rc = err_set(e, ERR_INVAL, "unknown command \"%s\"; valid commands: %s", word, b.data);
	buf_done(&meant);
	buf_done(&b);
	return rc;
}

static int find_named(const char *noun, const char *verb, const struct command **ret, struct err *e)
{
	size_t i;

	if (!command_is_noun(noun))
		return refuse_word(NULL, noun, e);
	for (i = 0; i < COMMAND_COUNT; i++) {
		if (strcmp(commands[i].noun, noun) != 0)
			continue;
		if (commands[i].verb == NULL || (verb != NULL && strcmp(commands[i].verb, verb) == 0)) {
			*ret = &commands[i];
			return ERR_OK;
		}
	}
	return refuse_word(noun, verb, e);
}

static int check_use(const struct command *c, const struct options *o, unsigned arg_count, struct err *e)
{
	uint64_t foreign = o->given & ~(c->options | OPT_GLOBAL);
	const char *verb = c->verb != NULL ? c->verb : "", *blank = c->verb != NULL ? " " : "";

	if (arg_count < c->arg_min)
		return err_set(e, ERR_INVAL, "%s%s%s requires %s", c->noun, blank, verb, c->args);
	if (arg_count > c->arg_max) {
		const char *extra = o->words[o->word_count - arg_count + c->arg_max];

		if ((c->options & ~o->given & OPT_TO) != 0)
			return err_set(e, ERR_INVAL, "unexpected argument \"%s\"; did you mean --to %s?", extra, extra);
		return err_set(e, ERR_INVAL, "unexpected argument \"%s\"; usage: %s%s%s%s%s", extra, c->noun, blank, verb,
		               c->args[0] != '\0' ? " " : "", c->args);
	}
	if (foreign != 0)
		return err_set(e, ERR_INVAL, "%s%s%s does not accept %s", c->noun, blank, verb, options_name(foreign));
	return ERR_OK;
}

/* JSON cannot carry invalid UTF-8, and a request without one of its arguments would do something else. */
static int check_encoding(const struct command *c, const struct options *o, struct err *e)
{
	bool is_valid = (o->to == NULL || str_is_utf8(o->to)) && (o->role == NULL || str_is_utf8(o->role));
	unsigned i;

	/* Their arguments name local files. */
	if (c->verb == NULL || c->run == store_verify || c->run == store_import || c->run == store_export)
		return ERR_OK;
	for (i = 0; i < o->word_count; i++)
		is_valid = is_valid && str_is_utf8(o->words[i]);
	for (i = 0; i < o->set_count; i++)
		is_valid = is_valid && str_is_utf8(o->sets[i]);
	return is_valid ? ERR_OK : err_set(e, ERR_INVAL, "an argument of %s %s is not valid UTF-8", c->noun, c->verb);
}

int command_find(const struct options *o, const struct command **ret, const char *const **ret_args, struct err *e)
{
	const struct command *c;
	unsigned skip;
	int rc;

	rc = find_named(o->words[0], o->words[1], &c, e);
	if (rc != ERR_OK)
		return rc;
	skip = c->verb != NULL ? 2 : 1;
	rc = check_use(c, o, o->word_count - skip, e);
	if (rc == ERR_OK)
		rc = check_encoding(c, o, e);
	if (rc != ERR_OK)
		return rc;
	*ret = c;
	*ret_args = o->words + skip;
	return ERR_OK;
}

static void add_line(struct buf *b, const struct command *c)
{
	char left[64];

	snprintf(left, sizeof left, "%s%s%s%s%s", c->noun, c->verb ? " " : "", c->verb ? c->verb : "", c->args[0] ? " " : "",
	         c->args);
	text_add_help(b, left, c->help);
}

/* The policies that the command sets, if any. */
static void add_policies(struct buf *b, const struct command *c)
{
	static const struct command setters[] = {[POLICY_CLUSTER].run = cluster_set,
	                                         [POLICY_GROUP].run = group_policy,
	                                         [POLICY_INSTANCE].run = group_tag,
	                                         [POLICY_BACKUP].run = backup_set};

	for (enum policy_scope scope = 0; scope < sizeof setters / sizeof setters[0]; scope++) {
		for (const struct policy *p = NULL; setters[scope].run == c->run && (p = policy_next(scope, p)) != NULL;) {
			buf_printf(b, "    %-22s %s (%s", p->name, p->help, p->words);
			if (p->type != POLICY_CHOICE)
				buf_printf(b, "%s%s..%s", p->words[0] != '\0' ? "|" : "", p->min, p->max);
			buf_printf(b, "%s%s)\n", p->standard[0] != '\0' ? "; default " : "", p->standard);
		}
	}
}

/* Lists the command's special options, and returns their bits. */
static uint64_t add_special_options(struct buf *b, const struct command *c)
{
	uint64_t bits = 0;
	char term[64];

	for (size_t i = 0; i < sizeof special_options / sizeof special_options[0]; i++) {
		const struct special_option *option = &special_options[i];

		if (option->run != c->run)
			continue;
		snprintf(term, sizeof term, "    %s %s", options_name(option->bit), option->arg);
		text_add_help(b, term, option->help);
		bits |= option->bit;
	}
	return bits;
}

static const char *section_of(const struct command *c)
{
	return c->verb != NULL ? c->noun : "other";
}

static void help_all(struct buf *b)
{
	size_t i;

	buf_puts(b, "usage: mha-shell [options] NOUN VERB ...  run one command\n"
	            "       mha-shell [options]                interactive prompt for commands and SQL (end SQL with ';')\n");
	for (i = 0; i < COMMAND_COUNT; i++) {
		if (i == 0 || strcmp(section_of(&commands[i]), section_of(&commands[i - 1])) != 0)
			buf_printf(b, "\n%s commands:\n", section_of(&commands[i]));
		add_line(b, &commands[i]);
	}
	buf_puts(b, "\nglobal options:\n");
	options_help(b, OPT_GLOBAL);
	buf_puts(b, "\n"
	            "exit status: 0 ok, 1 error, 2 usage, 3 unreachable, 4 no quorum, 5 refused, 6 still running\n"
	            "`mha-shell help NOUN VERB` lists a command's options.\n");
}

int command_help(struct buf *b, const char *noun, const char *verb, struct err *e)
{
	const struct command *c;
	uint64_t options = 0;
	size_t i;
	int rc;

	if (noun == NULL) {
		help_all(b);
		return ERR_OK;
	}
	if (!command_is_noun(noun))
		return refuse_word(NULL, noun, e);
	if (verb != NULL) {
		rc = find_named(noun, verb, &c, e);
		if (rc != ERR_OK)
			return rc;
	}
	for (i = 0; i < COMMAND_COUNT; i++) {
		if (strcmp(commands[i].noun, noun) != 0 ||
		    (verb != NULL && commands[i].verb != NULL && strcmp(commands[i].verb, verb) != 0))
			continue;
		add_line(b, &commands[i]);
		if (verb != NULL)
			add_policies(b, &commands[i]);
		if (verb != NULL && commands[i].options != 0)
			buf_puts(b, "options:\n");
		options |= commands[i].options & ~add_special_options(b, &commands[i]);
	}
	if (verb == NULL && options != 0)
		buf_puts(b, "options:\n");
	options_help(b, options);
	return ERR_OK;
}

static enum shell_exit run_once(struct shell *sh, const struct options *o, const struct command *c, const char *const *args)
{
	struct err e = ERR_INIT;
	int rc;

	sh->exit_code = SHELL_OK;
	rc = (o->given & OPT_IF_NOT_EXISTS) != 0 ? existing_run(c->run, sh, o, args, &e) : c->run(sh, o, args, &e);
	return rc != ERR_OK ? shell_report(sh, &e) : (enum shell_exit)sh->exit_code;
}

/* One picture of --watch. It is drawn in memory first and replaces the last one at once: no flicker. */
static enum shell_exit draw(struct shell *sh, const struct options *o, const struct command *c, const char *const *args)
{
	struct err e = ERR_INIT;
	char now[40], iso[32];
	char *text = NULL;
	size_t len = 0;
	int rc;

	if (!sh->out.is_terminal)
		return run_once(sh, o, c, args);
	sh->out.stream = open_memstream(&text, &len);
	if (sh->out.stream == NULL)
		abort();
	rc = c->run(sh, o, args, &e);
	fclose(sh->out.stream);
	sh->out.stream = stdout;
	text_local_time(clock_format_wall(clock_wall_ms(), iso), now);
	printf(CLEAR_SCREEN "every %u s: %s %s    %.19s    Ctrl-C to exit\n\n%s", o->watch_seconds, c->noun, c->verb, now,
	       text);
	free(text);
	return rc != ERR_OK ? shell_report(sh, &e) : SHELL_OK;
}

static enum shell_exit watch(struct shell *sh, const struct options *o, const struct command *c, const char *const *args)
{
	enum shell_exit rc;

	/* Until interrupted: a node that does not answer for a while is what one watches for. Only wrong usage ends it. */
	do {
		rc = draw(sh, o, c, args);
		if (fflush(stdout) != 0)
			return SHELL_ERROR;
		if (rc != SHELL_USAGE && !interrupt_is_set())
			sleep(o->watch_seconds);
	} while (rc != SHELL_USAGE && !interrupt_is_set());
	return rc;
}

enum shell_exit shell_run(struct shell *sh, const struct options *o)
{
	const struct command *c;
	const char *const *args;
	struct spelling spelled;
	struct err e = ERR_INIT;
	int rc;

	if ((o->given & OPT_HELP) != 0) {
		const char *const words[] = {o->words[0], o->words[0] != NULL ? o->words[1] : NULL, NULL};

		rc = shell_help(sh, o, words, &e);
		return rc != ERR_OK ? shell_report(sh, &e) : SHELL_OK;
	}
	rc = command_find(o, &c, &args, &e);
	if (rc != ERR_OK && check_is_named(o->words))
		return (enum shell_exit)check_report_unknown(sh, &e);
	if (rc != ERR_OK) {
		shell_hint(sh, "`%shelp` lists the commands", sh->is_prompt ? "" : SHELL_PROGRAM " ");
		return shell_report(sh, &e);
	}
	spelling_apply(&spelled, o, c->args, (unsigned)(args - o->words));
	args = spelled.options.words + (args - o->words);
	o = &spelled.options;
	sh->out.format = o->format;
	return o->watch_seconds > 0 ? watch(sh, o, c, args) : run_once(sh, o, c, args);
}

int shell_help(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct buf b = {0};
	int rc;

	(void)o;
	rc = command_help(&b, args[0], args[0] != NULL ? args[1] : NULL, e);
	if (rc == ERR_OK)
		fputs(b.data, sh->out.stream);
	buf_done(&b);
	return rc;
}

int shell_version(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *j;

	(void)args;
	(void)e;
	if (o->format == OUT_JSON) {
		j = json_pack("{s:i,s:s,s:s}", "version", 1, "program", SHELL_PROGRAM, "release", MHA_VERSION);
		out_json(&sh->out, j);
		json_decref(j);
		return ERR_OK;
	}
	fprintf(sh->out.stream, SHELL_PROGRAM " %s\n", MHA_VERSION);
	return ERR_OK;
}
