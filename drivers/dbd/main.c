#include "core/base/log.h"
#include "core/base/option.h"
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

#include <stdio.h>
#include <string.h>
#include <unistd.h>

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
	const struct option_row rows[] = {
	        {.name = "config", .text = &ret->config},
	        {.name = "group", .text = &ret->group},
	        {.name = "worker", .text = &ret->worker},
	        {.name = "survey", .text = &ret->survey},
	        {.name = "doctor", .is_given = &ret->is_doctor},
	        {.name = "unmanage", .is_given = &ret->is_unmanage},
	        {.name = "revert", .is_given = &ret->is_revert},
	        {.name = "store-task", .is_given = &ret->is_store_task},
	        {.name = "key-task", .is_given = &ret->is_key_task},
	        {.name = "effective", .is_given = &ret->is_effective},
	        {.name = "version", .result = OPTION_VERSION},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result == OPTION_VERSION)
		return puts("mha-dbd " MHA_VERSION) >= 0 ? 0 : 1;
	if (result != OPTION_OK || optind != argc ||
	    (ret->survey == NULL && !ret->is_store_task && !ret->is_key_task && (ret->config == NULL || ret->group == NULL)))
		return option_usage(result, usage);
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
