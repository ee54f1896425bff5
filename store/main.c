/* mha-stored: the store of one host. Runs until SIGTERM or SIGINT; ends with 0 after a clean stop, 78 when the
 * configuration or the certificates do not let it start, 1 when something else does not. */
#include "core/base/option.h"
#include "core/config/config.h"
#include "core/base/log.h"
#include "core/base/log_writer.h"
#include "core/base/priority.h"
#include "core/config/roster.h"
#include "core/os/secrecy.h"
#include "store/admin/admin.h"
#include "store/admin/watch.h"
#include "store/backup/backup_extract.h"
#include "store/backup/backup_verify.h"
#include "store/frontend/frontend.h"
#include "store/frontend/function/function.h"
#include "store/node/node.h"
#include "store/node/node_disk.h"
#include "store/node/stepdown.h"
#include "store/offline/recover.h"
#include "store/offline/renew.h"
#include "store/offline/repair.h"
#include "store/shim/workers.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

static const char usage[] = "mha-stored: the replicated store of an mha4rdb node\n\n"
                            "  --config FILE       the node's configuration (node.yaml)\n"
                            "  --verify FILE       verify a backup and list its contents; needs no configuration\n"
                            "  --extract FILE      write a backup's database config to --output as a SQLite file\n"
                            "  --output FILE       with --extract: the file to create or replace\n"
                            "  --json              with --verify: print JSON\n"
                            "  --help              print this help\n";

struct program {
	uv_loop_t loop;
	uv_signal_t term, interrupt;
	struct config *config;
	struct node *node;
	struct admin *admin;
	struct frontend *frontend;
	struct watch *watch;
	bool is_stopping;
};

/* Verifies it, or with output extracts it. */
static int read_backup(const char *path, const char *output, bool is_json)
{
	struct err e = ERR_INIT;

	if ((output != NULL ? backup_extract(path, output, &e) : backup_verify(path, is_json, stdout, &e)) == 0)
		return EXIT_SUCCESS;
	fprintf(stderr, "mha-stored: %s\n", e.text);
	return EXIT_FAILURE;
}

/* Returns the configuration's path, or NULL with *ret_exit set. */
static const char *parse_options(int argc, char **argv, int *ret_exit)
{
	const char *path = NULL, *backup = NULL, *output = NULL;
	bool is_json = false, is_extract = false;
	const struct option_row rows[] = {
	        {.name = "config", .text = &path},
	        {.name = "verify", .text = &backup},
	        {.name = "extract", .text = &backup, .is_given = &is_extract},
	        {.name = "output", .text = &output},
	        {.name = "json", .is_given = &is_json},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result == OPTION_OK && optind == argc && path != NULL)
		return path;
	if (result == OPTION_OK && optind == argc && backup != NULL && is_extract == (output != NULL))
		*ret_exit = read_backup(backup, output, is_json);
	else
		*ret_exit = option_usage(result, usage);
	return NULL;
}

/* --- stop: front end, leadership, admin commands, dqlite; each needs the ones after it --- */

static void admin_closed_cb(void *arg)
{
	struct program *p = arg;

	node_stop(p->node);
	p->node = NULL;
	uv_close((uv_handle_t *)&p->term, NULL);
	uv_close((uv_handle_t *)&p->interrupt, NULL);
}

static void stepped_down_cb(void *arg)
{
	struct program *p = arg;

	admin_close(p->admin, admin_closed_cb, p);
}

static void frontend_stopped_cb(void *arg)
{
	struct program *p = arg;

	stepdown_run(&p->loop, p->node, p->config, stepped_down_cb, p);
}

static void stop(struct program *p)
{
	if (p->is_stopping)
		return;
	p->is_stopping = true;
	watch_stop(p->watch);
	if (p->frontend != NULL) {
		frontend_stop(p->frontend, frontend_stopped_cb, p);
		return;
	}
	frontend_stopped_cb(p);
}

static void signal_cb(uv_signal_t *handle, int number)
{
	log_info("store", "stopping on %s", strsignal(number));
	stop(handle->data);
}

/* --- start --- */

static void catch_signal(struct program *p, uv_signal_t *handle, int number)
{
	uv_signal_init(&p->loop, handle);
	handle->data = p;
	uv_signal_start(handle, signal_cb, number);
}

static int run(struct program *p, struct err *e)
{
	int rc = node_start(&p->loop, p->config, &p->node, e);

	if (rc != 0)
		return rc;
	catch_signal(p, &p->term, SIGTERM);
	catch_signal(p, &p->interrupt, SIGINT);
	p->admin = admin_new(&p->loop, p->node, p->config);
	p->watch = watch_start(&p->loop, p->config, p->node, p->admin);
	rc = frontend_start(&p->loop, p->config, p->node, p->admin, &p->frontend, e);
	if (rc != 0)
		stop(p);
	uv_run(&p->loop, UV_RUN_DEFAULT);
	return rc;
}

int main(int argc, char **argv)
{
	struct program p = {0};
	struct err e = ERR_INIT;
	int rc = 0;
	const char *path;

	function_install(); /* a schema may use the front end's collations */
	if (argc > 1 && strcmp(argv[1], "recover") == 0)
		return recover_main(argc - 1, argv + 1);
	if (argc > 1 && strcmp(argv[1], "renew") == 0)
		return renew_main(argc - 1, argv + 1);
	if (argc > 1 && strcmp(argv[1], "repair") == 0)
		return repair_main(argc - 1, argv + 1);
	path = parse_options(argc, argv, &rc);
	if (path == NULL)
		return rc;
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* a limit for files is a full disk, not an end */
	secrecy_begin();
	log_init("mha-stored", "");
	log_writer_start();
	priority_lower(); /* SQL runs on this thread and its pool */
	rc = config_load(path, &p.config, &e);
	if (rc == 0)
		node_disk_wait_for_room(p.config);
	if (rc == 0)
		rc = roster_apply(p.config, &e);
	if (rc == 0)
		rc = workers_hold(&e);
	if (rc == 0) {
		log_init("mha-stored", p.config->node);
		uv_loop_init(&p.loop);
		rc = run(&p, &e);
		uv_loop_close(&p.loop);
		workers_release();
	}
	if (rc != 0)
		log_error("store", "%s", e.text);
	config_free(p.config);
	return rc == 0 ? EXIT_SUCCESS : rc == ERR_INVAL ? EXIT_CONFIG : EXIT_FAILURE;
}
