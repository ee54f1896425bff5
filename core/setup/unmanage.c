#include "core/setup/unmanage.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/option.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "core/config/catalog_removed.h"
#include "core/setup/local_api.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/distro_service.h"
#include "core/setup/system/host.h"

#include <stdio.h>
#include <unistd.h>

#define REMOVAL_MS 15000 /* for this node to save the catalog, and for an election */
#define POLL_MS    200

static const char usage[] = "usage: mhad unmanage GROUP [--service] [--config FILE]\n"
                            "Turns the last primary of a removed group into a standalone server.\n"
                            "  --service       also enable and start it as the distribution's service\n"
                            "  --config FILE   the node's configuration (default: " CONFIG_DEFAULT_PATH ")\n";

struct job {
	const char *config_path, *group;
	bool wants_service;
	struct config *config;
	struct config_instance *inst;
};

/* This node's copy of the catalog may be outdated, so the leader is asked. */
static int take_if_removed(struct job *j, struct err *e)
{
	json_auto_t *answer = NULL;
	long long id;

	if (local_api_call(j->config, "/v1/groups", NULL, &answer, e) != ERR_OK)
		return err_wrap(e, "the cluster must be running to confirm that group %s was removed", j->group);
	if (object_find(json_object_get(answer, "groups"), "name", j->group) != NULL)
		return err_set(e, ERR_REFUSED, "group %s is still managed: run `mha-shell group remove %s` first", j->group,
		               j->group);
	return catalog_removed_take(j->config, j->group, &j->inst, &id, e);
}

static int find_instance(struct job *j, struct err *e)
{
	int64_t until_ms = clock_now_ms() + REMOVAL_MS;

	for (;;) {
		TRY(config_load(j->config_path, &j->config, e));
		int rc = take_if_removed(j, e);

		if ((rc != ERR_TIMEOUT && rc != ERR_NOQUORUM) || clock_now_ms() >= until_ms)
			return rc;
		config_free(j->config);
		j->config = NULL;
		usleep(POLL_MS * 1000);
	}
}

static int convert(const struct job *j, struct err *e)
{
	char program[PATH_MAX];
	const char *argv[] =
	        {host_program("mha-dbd", program), "--config", j->config_path, "--group", j->group, "--unmanage", NULL};
	const struct tool t = {.argv = argv, .limit_ms = INT32_MAX, .name = "mha-dbd"};
	AUTO(buf_done) struct buf output = {0};

	TRY(tool_run(&t, &output, e));
	if (output.len > 0)
		fputs(output.data, stdout);
	return ERR_OK;
}

static int run(struct job *j, struct err *e)
{
	struct distro_service service;

	TRY(find_instance(j, e));
	if (j->wants_service)
		TRY(distro_service_plan(j->inst, &service, e));
	TRY(convert(j, e));
	printf("The database of group %s is now a standalone server on %s (%s, port %u), in %s.\n", j->group, j->config->node,
	       j->config->address, j->inst->port, j->inst->data_dir);
	if (j->wants_service)
		return distro_service_start(j->inst, &service, e);
	if (j->inst->environment_count > 0)
		printf("It needs the variables under `environment` in %s.\n", j->config_path);
	if (engine_of(j->inst->engine)->has_option_files)
		printf("Start it with --defaults-file=%s/" STANDALONE_OPTIONS ".\n", j->inst->data_dir);
	else
		printf("Start it with -D %s.\n", j->inst->data_dir);
	return ERR_OK;
}

int unmanage_main(int argc, char **argv)
{
	struct job j = {.config_path = CONFIG_DEFAULT_PATH};
	struct err e = ERR_INIT;
	const struct option_row rows[] = {
	        {.name = "config", .text = &j.config_path, .letter = 'c'},
	        {.name = "service", .is_given = &j.wants_service},
	        {.name = "help", .letter = 'h', .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result != OPTION_OK || optind != argc - 1 || !str_is_name(argv[optind]))
		return option_usage(result, usage);
	j.group = argv[optind];
	int rc = run(&j, &e);

	if (rc != ERR_OK)
		dialog_say("%s", e.text);
	config_free(j.config);
	return dialog_exit_code(rc);
}
