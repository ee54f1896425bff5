/* mhad: the parent process of a node, or with --control its control process. */
#include "core/base/locate.h"
#include "core/base/log.h"
#include "core/base/log_level.h"
#include "core/base/log_writer.h"
#include "core/base/option.h"
#include "core/base/priority.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/config.h"
#include "core/config/config_hosts.h"
#include "core/config/roster.h"
#include "core/os/kernel.h"
#include "core/os/memory_lock.h"
#include "core/os/secrecy.h"
#include "core/run/check.h"
#include "core/run/control_main.h"
#include "core/run/removed_keys.h"
#include "core/setup/init.h"
#include "core/setup/join.h"
#include "core/setup/readdress.h"
#include "core/setup/renew_token.h"
#include "core/setup/unmanage.h"
#include "core/supervisor/backup_mounts.h"
#include "core/supervisor/launcher.h"
#include "core/supervisor/privileges.h"
#include "core/supervisor/supervise.h"
#include "core/supervisor/unit.h"

#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define EX_FAILED 1

struct options {
	const char *config_path;
	const char *bin_dir;
	bool is_control, is_without_vipd;
	bool is_check;
};

static const char usage[] = "usage: mhad --config FILE [--check] [--bin-dir DIR]    run the node\n"
                            "       mhad init --vip ADDRESS --engine NAME           set up a cluster's first host\n"
                            "       mhad join TOKEN | - | HOST --secret-file FILE   set up another host\n"
                            "       mhad readdress OLD=NEW...                       give the nodes and VIPs new addresses\n"
                            "       mhad recover [--compare] [--with FILE]          recover a cluster that lost its quorum\n"
                            "       mhad renew [TOKEN | -]                          renew this node's certificate\n"
                            "       mhad repair [--apply]                           repair a damaged or corrupt store\n"
                            "       mhad unmanage GROUP [--service]                 keep a removed group's server\n"
                            "`mhad COMMAND --help` lists a command's options.\n"
                            "\n"
                            "  --config FILE   the node's configuration (node.yaml)\n"
                            "  --check         check the configuration and exit\n"
                            "  --bin-dir DIR   directory of the other programs (default: that of mhad)\n"
                            "  --version       print the version\n"
                            "  --control and --no-vipd are for internal use\n";

/* Returns -1 to go on, else the exit code. */
static int parse(int argc, char **argv, struct options *o)
{
	const struct option_row rows[] = {
	        {.name = "config", .text = &o->config_path, .letter = 'c'},
	        {.name = "bin-dir", .text = &o->bin_dir},
	        {.name = "control", .is_given = &o->is_control},
	        {.name = "no-vipd", .is_given = &o->is_without_vipd},
	        {.name = "check", .is_given = &o->is_check},
	        {.name = "version", .result = OPTION_VERSION},
	        {.name = "help", .letter = 'h', .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result == OPTION_VERSION) {
		printf("mhad %s\n", MHA_VERSION);
		return 0;
	}
	if (o->config_path == NULL && o->is_check)
		o->config_path = CONFIG_DEFAULT_PATH;
	if (result != OPTION_OK || o->config_path == NULL || optind < argc)
		return option_usage(result, usage);
	return -1;
}

static int run_control(struct config *c, const struct options *o)
{
	struct err e = ERR_INIT;

	if (roster_apply(c, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return EXIT_CONFIG;
	}
	secrecy_begin();
	log_writer_start();
	priority_raise();
	priority_forbid();
	memory_lock();
	return control_main(c, !o->is_without_vipd);
}

/* Of the other programs. NULL: not known, logged. */
static const char *bin_dir_of(const struct options *o, char buf[PATH_MAX])
{
	struct err e = ERR_INIT;

	if (o->bin_dir != NULL)
		return o->bin_dir;
	if (locate_own_dir(buf, &e) == ERR_OK)
		return buf;
	log_error("node", "%s: specify the program directory with --bin-dir", e.text);
	return NULL;
}

static int run_check(struct config *c, const struct options *o)
{
	char buf[PATH_MAX];
	const char *bin_dir = bin_dir_of(o, buf);
	struct err e = ERR_INIT;

	if (bin_dir == NULL)
		return EX_FAILED;
	if (check_host(c, bin_dir, o->config_path, &e) != ERR_OK) {
		fprintf(stderr, "mhad: %s: %s\n", o->config_path, e.text);
		return EXIT_CONFIG;
	}
	printf("%s: ok: node \"%s\" of cluster \"%s\"\n", o->config_path, c->node, c->cluster);
	return 0;
}

static bool is_arbiter(const struct config *c)
{
	for (unsigned i = 0; i < c->nodes_count; i++)
		if (strcmp(c->nodes[i].name, c->node) == 0 && c->nodes[i].role == NODE_ARBITER)
			return c->instances_count + c->engines_count == 0;
	return false;
}

static int prepare_host(struct config *c, struct err *e)
{
	/* Said before anything is started or changed: a server that is not installed would be missed in the middle of a
	 * failover. */
	TRY(check_servers(c, e));
	return supervise_make_dirs(c, e);
}

/* The launcher starts first, so that the database servers stay outside the sandbox. */
static int confine(bool needs_launcher, bool may_chown, struct err *e)
{
	if (needs_launcher)
		TRY(launcher_start(e));
	TRY(unit_confine(e));
	return privileges_reduce(may_chown, e);
}

static int run_parent(struct config *c, const struct options *o)
{
	static struct supervisor s;
	char buf[PATH_MAX], config_path[PATH_MAX];
	const char *bin_dir = bin_dir_of(o, buf);
	struct err e = ERR_INIT;
	bool has_data = !is_arbiter(c);
	int code;
	AUTO(close_local) int lock_fd = -1;

	if (bin_dir == NULL)
		return EX_FAILED;
	/* The children may be restarted long after somebody has moved the shell we were started from. */
	if (realpath(o->config_path, config_path) == NULL) {
		log_error("node", "configuration file \"%s\" no longer exists", o->config_path);
		return EXIT_CONFIG;
	}
	backup_mounts_make_writable();
	if (has_data && unit_enter_host_mounts(&e) != ERR_OK)
		log_warn("node", "%s -> database servers can write only to the ReadWritePaths= of mhad.service", e.text);
	if (prepare_host(c, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return EXIT_CONFIG;
	}
	if (supervise_lock(c, &lock_fd, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return EX_FAILED;
	}
	if (removed_keys_delete(c))
		return EXIT_CONFIG;
	if (config_save_hosts(c, &e) != ERR_OK)
		log_warn("node", "host names will be resolved by each process: %s", e.text);
	if (log_level_share(c->run_dir, &e) != ERR_OK)
		log_warn("node", "the log level cannot be changed at run time: %s", e.text);
	priority_permit();
	memory_lock_permit();
	if (confine(has_data, c->engines_count > 0, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return EX_FAILED;
	}
	log_writer_start();
	if (supervise_plan(&s, c, bin_dir, config_path, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		code = EXIT_CONFIG;
	} else {
		code = supervise_run(&s);
		supervise_done(&s);
		(void)removed_keys_delete(c);
	}
	return code;
}

static int exec_program(const char *name, char **argv)
{
	struct err e = ERR_INIT;
	char path[PATH_MAX];

	if (locate_sibling(name, path, &e) != ERR_OK) {
		fprintf(stderr, "mhad: %s\n", e.text);
		return EX_FAILED;
	}
	argv[0] = path;
	execv(path, argv);
	fprintf(stderr, "mhad: %s: %s\n", path, strerror(errno));
	return EX_FAILED;
}

/* A backup worker comes from the launcher thread. It takes on all of the sandbox but the mounts. */
static int exec_task(char **argv)
{
	struct err e = ERR_INIT;

	if (confine(false, false, &e) == ERR_OK)
		return exec_program("mha-dbd", argv);
	fprintf(stderr, "mhad: %s\n", e.text);
	return EX_FAILED;
}

int main(int argc, char **argv)
{
	struct options o = {0};
	struct config *c;
	struct err e = ERR_INIT;
	int code;

	/* Root types these commands, and the node that they start would keep the PATH of that session. */
	if (argc > 1 && str_is_one_of(argv[1], "init|join|readdress|unmanage"))
		setenv("PATH", LOCATE_SYSTEM_PATH, 1);
	if (argc > 1 && strcmp(argv[1], "init") == 0)
		return init_main(argc - 1, argv + 1);
	if (argc > 1 && strcmp(argv[1], "join") == 0)
		return join_main(argc - 1, argv + 1);
	if (argc > 1 && strcmp(argv[1], "readdress") == 0)
		return readdress_main(argc - 1, argv + 1);
	if (argc > 1 && strcmp(argv[1], "unmanage") == 0)
		return unmanage_main(argc - 1, argv + 1);
	if (argc > 1 && strcmp(argv[1], "renew") == 0 && renew_token_is_given(argc - 1, argv + 1))
		return renew_token_main(argc - 1, argv + 1);
	if (argc > 1 && (strcmp(argv[1], "recover") == 0 || strcmp(argv[1], "renew") == 0 || strcmp(argv[1], "repair") == 0))
		return exec_program("mha-stored", argv);
	if (argc == 2 && (strcmp(argv[1], "--store-task") == 0 || strcmp(argv[1], "--key-task") == 0))
		return exec_task(argv);
	code = parse(argc, argv, &o);
	if (code >= 0)
		return code;
	if (kernel_check(&e) != ERR_OK || (o.is_control ? config_load : config_load_fresh)(o.config_path, &c, &e) != ERR_OK) {
		fprintf(stderr, "mhad: %s\n", e.text);
		return EXIT_CONFIG;
	}
	/* The programs that are started from here find them too. Who set the environment by hand meant it. */
	if (c->log.level != NULL)
		setenv("MHA_LOG", c->log.level, 0);
	if (c->log.format != NULL)
		setenv("MHA_LOG_FORMAT", c->log.format, 0);
	log_init("mhad", c->node);
	code = o.is_check ? run_check(c, &o) : o.is_control ? run_control(c, &o) : run_parent(c, &o);
	config_free(c);
	return code;
}
