#include "core/base/log.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/catalog.h"
#include "core/config/roster.h"
#include "core/ipc/restart_msg.h"
#include "core/os/kernel.h"
#include "drivers/backup/serve.h"
#include "drivers/dbd/doctor.h"
#include "drivers/dbd/guard.h"
#include "drivers/dbd/registry.h"
#include "drivers/dbd/sentinel.h"
#include "drivers/dbd/survey_run.h"
#include "drivers/dbd/unmanage.h"
#include "drivers/dbd/worker.h"

#include <getopt.h>
#include <stdio.h>
#include <string.h>

static const char usage[] = "usage: mha-dbd --config FILE --group NAME [--doctor]\n"
                            "\n"
                            "Runs and supervises the database server of one group on this node. Started by mhad.\n"
                            "\n"
                            "  --config FILE   the node's node.yaml\n"
                            "  --group NAME    the group whose instance to run\n"
                            "  --doctor        only check the server and print a report\n"
                            "  --effective     internal: print the server's settings for mha-shell\n"
                            "  --unmanage      internal: run by `mhad unmanage`\n"
                            "  --revert        internal: undo a failed adoption for `mhad init`\n"
                            "  --worker TASK   internal: run as a worker on file descriptor 3\n"
                            "  --survey FILE   internal: examine a database for `mhad init`\n"
                            "  --store-task    internal: run a backup task of the store on file descriptor 3\n"
                            "  --key-task      internal: change a repository's password, on file descriptor 3\n"
                            "  --version, --help\n";

struct options {
	const char *config, *group, *worker, *survey;
	bool is_unmanage, is_revert, is_doctor, is_effective, is_store_task, is_key_task;
};

static int parse_options(int argc, char **argv, struct options *ret)
{
	static const struct option table[] = {
	        {"config", required_argument, NULL, 'c'},
	        {"group", required_argument, NULL, 'g'},
	        {"worker", required_argument, NULL, 'w'},
	        {"survey", required_argument, NULL, 's'},
	        {"version", no_argument, NULL, 'V'},
	        {"help", no_argument, NULL, 'h'},
	        {"doctor", no_argument, NULL, 'd'},
	        {"unmanage", no_argument, NULL, 'u'},
	        {"revert", no_argument, NULL, 'r'},
	        {"store-task", no_argument, NULL, 't'},
	        {"key-task", no_argument, NULL, 'k'},
	        {"effective", no_argument, NULL, 'e'},
	        {NULL, 0, NULL, 0},
	};
	int opt;

	while ((opt = getopt_long(argc, argv, "", table, NULL)) != -1) {
		if (opt == 'c')
			ret->config = optarg;
		else if (opt == 'g')
			ret->group = optarg;
		else if (opt == 'w')
			ret->worker = optarg;
		else if (opt == 's')
			ret->survey = optarg;
		else if (opt == 'd')
			ret->is_doctor = true;
		else if (opt == 'e')
			ret->is_effective = true;
		else if (opt == 'u')
			ret->is_unmanage = true;
		else if (opt == 'r')
			ret->is_revert = true;
		else if (opt == 't')
			ret->is_store_task = true;
		else if (opt == 'k')
			ret->is_key_task = true;
		else if (opt == 'V')
			return puts("mha-dbd " MHA_VERSION) >= 0 ? 0 : 1;
		else
			return fputs(usage, opt == 'h' ? stdout : stderr) >= 0 && opt == 'h' ? 0 : 2;
	}
	if ((ret->survey == NULL && !ret->is_store_task && !ret->is_key_task && (ret->config == NULL || ret->group == NULL)) ||
	    optind != argc) {
		fputs(usage, stderr);
		return 2;
	}
	return -1;
}

/* The guard runs none of the server's programs, and cannot read the data directory until it has changed its user. */
static int find_programs(const struct config *cfg, struct config_instance *inst, const struct options *o, struct err *e)
{
	bool is_set = inst->bin_dir[0] != '\0';

	if (o->worker == NULL && !o->is_doctor)
		return ERR_OK;
	TRY(bin_dir_resolve(cfg, inst, e));
	if (is_set || o->is_doctor || strcmp(o->worker, "verb") != 0)
		return ERR_OK;
	log_info("config", "group %s: bin_dir is not set, using %s", inst->group, inst->bin_dir);
	if (bin_dir_remember(cfg, inst, e) != ERR_OK)
		log_warn("config", "%s", e->text);
	return ERR_OK;
}

static int load_config(const char *path, struct config **ret, struct err *e)
{
	TRY(kernel_check(e));
	return config_load(path, ret, e);
}

static int run(struct config *cfg, const struct options *o)
{
	struct err e = ERR_INIT;

	log_init("mha-dbd", cfg->node);
	if (roster_apply(cfg, &e) != ERR_OK)
		log_warn("config", "could not load the member list: %s", e.text);
	if (o->is_unmanage || o->is_revert)
		return unmanage_run(cfg, o->group, o->is_revert);
	bool is_listed = config_find_instance(cfg, o->group) != NULL;

	if (catalog_apply(cfg, NULL, &e) != ERR_OK)
		log_warn("config", "%s", e.text);
	const struct config_instance *inst = config_find_instance(cfg, o->group);

	if (inst == NULL && is_listed) {
		log_info("config", "the instance of group %s in %s is not in use", o->group, o->config);
		return EXIT_GROUP_REMOVED;
	}
	if (inst == NULL) {
		log_error("config", "%s: no instance of group \"%s\": add it under instances, or choose another group",
		          o->config, o->group);
		return 2;
	}
	if (driver_find(inst->engine) == NULL) {
		log_error("config", "%s: instances: engine: unknown engine \"%s\"", o->config, inst->engine);
		return 2;
	}
	if (find_programs(cfg, &cfg->instances[inst - cfg->instances], o, &e) != ERR_OK) {
		log_error("config", "%s: %s", o->config, e.text);
		return 2;
	}
	if (o->is_effective)
		return doctor_print_effective(cfg, o->group);
	if (o->is_doctor)
		return doctor_run(cfg, o->group);
	if (o->worker != NULL)
		return worker_run(cfg, o->group, o->worker);
	return guard_run(cfg, o->config, o->group);
}

int main(int argc, char **argv)
{
	struct options o = {0};
	struct err e = ERR_INIT;
	struct config *cfg;
	int rc;

	log_init("mha-dbd", NULL);
	if (strcmp(argv[0], SENTINEL_NAME) == 0)
		return sentinel_run(argc, argv);
	rc = parse_options(argc, argv, &o);
	if (rc >= 0)
		return rc;
	if (o.survey != NULL)
		return survey_run(o.survey);
	if (o.is_key_task) {
		backup_serve_keys();
		return 0;
	}
	if (o.is_store_task) {
		json_auto_t *message = backup_await_order();

		backup_serve(NULL, message);
		return 0;
	}
	if (load_config(o.config, &cfg, &e) != ERR_OK) {
		log_error("config", "%s", e.text);
		return 2;
	}
	rc = run(cfg, &o);
	config_free(cfg);
	return rc;
}
