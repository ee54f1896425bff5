#include "store/offline/repair.h"

#include "core/base/log.h"
#include "core/base/option.h"
#include "store/backup/rebuild.h"
#include "store/offline/offline.h"

#include <errno.h>
#include <grp.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct request {
	const char *config, *directory;
	bool is_applied;
};

static const char usage[] = "usage: mhad repair [--config FILE | --directory DIR] [--apply]\n"
                            "Check the files and databases of a stopped store, and show what a repair would drop.\n"
                            "  --config FILE    the node's configuration (" CONFIG_DEFAULT_PATH ")\n"
                            "  --directory DIR  an application's embedded store, as passed to mha_open\n"
                            "  --apply          repair the store; the original files are kept\n";

/* The application must be able to open the repaired files. */
static int become_owner(const char *state_dir, struct err *e)
{
	char path[PATH_MAX + 32];
	struct stat st;

	snprintf(path, sizeof path, "%s/store", state_dir);
	if (lstat(path, &st) != 0)
		return err_sys(e, errno, "cannot read %s", path);
	if (st.st_uid != geteuid() && (setgroups(0, NULL) != 0 || setgid(st.st_gid) != 0 || setuid(st.st_uid) != 0))
		return err_sys(e, errno, "cannot switch to the owner of %s", path);
	return 0;
}

static int open_embedded(const char *directory, struct config **ret_config, struct node_disk *d, struct err *e)
{
	char state_dir[PATH_MAX], path[PATH_MAX + 32], *text;
	struct identity id = {.name = "embedded"};
	json_t *yaml;
	int rc;

	if (realpath(directory, state_dir) == NULL)
		return err_sys(e, errno, "cannot open %s", directory);
	rc = node_disk_require_store(state_dir, e);
	if (rc != 0)
		return rc;
	snprintf(path, sizeof path, "%s/store/node.json", state_dir);
	if (identity_load(path, &id, e) == 0 && id.state != IDENTITY_EMBEDDED)
		return err_set(e, ERR_REFUSED, "%s belongs to node \"%s\": pass its node.yaml with --config", state_dir,
		               id.name);
	yaml = json_pack("{s:s, s:s, s:s, s:s}", "cluster", "embedded", "node", id.name, "address", "127.0.0.1", "state_dir",
	                 state_dir);
	text = json_dumps(yaml, 0);
	json_decref(yaml);
	if (text == NULL)
		return err_set(e, ERR_INVAL, "path \"%s\" is not valid UTF-8", state_dir);
	rc = config_parse(text, state_dir, ret_config, e);
	free(text);
	if (rc == 0)
		rc = become_owner(state_dir, e);
	d->may_renew_identity = true;
	return rc == 0 ? node_disk_open(d, *ret_config, e) : rc;
}

static int open_node(const char *path, struct config **ret_config, struct node_disk *d, struct err *e)
{
	int rc = config_load(path, ret_config, e);

	if (rc == 0)
		rc = node_disk_require_store((*ret_config)->state_dir, e);
	return rc == 0 ? offline_open(d, *ret_config, e) : rc;
}

static int run(const struct request *r, struct node_disk *d, struct err *e)
{
	struct buf report = {0};
	int rc = rebuild_repair(d, r->is_applied, &report, e);

	if (rc == 0 && report.len == 0) {
		printf("%s needs no repair.\n", d->data_dir);
	} else if (rc == 0 && r->is_applied) {
		printf("%sThe store has been repaired.\n", report.data);
	} else if (rc == 0) {
		fputs(report.data, stdout);
		if (node_disk_has_peers(d))
			puts("If the other nodes are intact, copy the store from them instead: see damaged-store.md.\n"
			     "A corrupt database needs `mhad recover --repair` in place of --apply: see corrupt-store.md.");
		fflush(stdout);
		rc = err_set(e, ERR_REFUSED, "nothing was changed: pass --apply to repair the store");
	}
	buf_done(&report);
	return rc;
}

int repair_main(int argc, char **argv)
{
	struct request r = {0};
	struct node_disk d = {.lock_fd = -1};
	struct config *c = NULL;
	struct err e = ERR_INIT;
	int rc;
	const struct option_row rows[] = {
	        {.name = "config", .text = &r.config},
	        {.name = "directory", .text = &r.directory},
	        {.name = "apply", .is_given = &r.is_applied},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result != OPTION_OK || optind != argc || (r.config != NULL && r.directory != NULL))
		return option_usage(result, usage);
	if (r.config == NULL)
		r.config = CONFIG_DEFAULT_PATH;
	log_init("mhad repair", "");
	if (r.directory != NULL)
		rc = open_embedded(r.directory, &c, &d, &e);
	else
		rc = open_node(r.config, &c, &d, &e);
	if (rc == 0)
		rc = run(&r, &d, &e);
	node_disk_close(&d);
	config_free(c);
	return offline_end(rc, &e);
}
