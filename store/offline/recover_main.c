/* The command line of `mhad recover`. */
#include "core/base/option.h"
#include "store/offline/recover.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/offline/offline.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define WITH_MAX 8

struct request {
	const char *config, *known_cluster;
	const char *with[WITH_MAX];
	FILE *lines[WITH_MAX];
	size_t with_count;
	bool is_compare, is_repair;
};

static const char usage[] =
        "usage: mhad recover [--config FILE] --compare\n"
        "       mhad recover [--config FILE] [--with FILE]... [--repair] [--yes-i-know-the-cluster NAME]\n"
        "Form a single-node cluster from this node after quorum is permanently lost. Stop mhad here first. Do not start it on "
        "the\n"
        "lost nodes until their state directories have been emptied.\n"
        "  --config FILE  the node's configuration (" CONFIG_DEFAULT_PATH ")\n"
        "  --compare      print this node's log position as one line; change nothing\n"
        "  --with FILE    --compare output of the other survivors; recovery is refused if one of them is ahead\n"
        "  --repair       also repair corrupt databases; `mhad repair` shows what that keeps\n"
        "  --yes-i-know-the-cluster NAME   do not prompt for confirmation\n";

/* As the caller, who may read more than the node's user. */
static int open_lines(struct request *r, struct err *e)
{
	for (unsigned i = 0; i < r->with_count; i++) {
		r->lines[i] = fopen(r->with[i], "re");
		if (r->lines[i] == NULL)
			return err_sys(e, errno, "%s", r->with[i]);
	}
	return 0;
}

static int compare_with(const struct recover_entry *own, const char *path, FILE *f, struct err *e)
{
	char line[1024];
	int rc = 0;

	while (rc == 0 && fgets(line, sizeof line, f) != NULL) {
		struct recover_entry other = {0};

		if (line[strspn(line, " \r\n\t")] == '\0')
			continue;
		rc = recover_parse(line, &other, e);
		if (rc == 0)
			rc = recover_compare(own, &other, e);
	}
	return rc == 0 ? 0 : err_wrap(e, "%s", path);
}

static void print_entry(const struct recover_entry *x)
{
	printf("{\"node\":\"%s\",\"cluster\":\"%s\",\"uuid\":\"%s\",\"raft_id\":\"%" PRIu64 "\",\"term\":%" PRIu64
	       ",\"index\":%" PRIu64 ",\"role\":\"%s\"}\n",
	       x->node, x->cluster, x->uuid, x->raft_id, x->term, x->index, x->is_arbiter ? "arbiter" : "data");
}

static int ask(const struct request *r, const struct recover_entry *own, struct err *e)
{
	char answer[64] = "";

	fprintf(stderr,
	        "Node %s is at term %" PRIu64 ", entry %" PRIu64 " of cluster %s (compared with %zu other survivors).\n"
	        "Writes that exist only on the lost nodes will be lost, even if acknowledged.\n"
	        "The other members will be removed and their certificates refused.\n"
	        "To rejoin them, empty their state directories and run `mha-shell node add`.\n",
	        own->node, own->term, own->index, own->cluster, r->with_count);
	if (r->known_cluster == NULL && isatty(STDIN_FILENO)) {
		fprintf(stderr, "type the cluster name to continue: ");
		if (fgets(answer, sizeof answer, stdin) != NULL)
			answer[strcspn(answer, "\n")] = '\0';
	} else {
		str_copy(answer, sizeof answer, r->known_cluster != NULL ? r->known_cluster : "");
	}
	if (strcasecmp(answer, own->cluster) == 0)
		return 0;
	return err_set(e, ERR_REFUSED, "not confirmed: pass --yes-i-know-the-cluster %s; nothing was changed", own->cluster);
}

static int run(struct request *r, struct config *c, struct err *e)
{
	struct node_disk d = {.lock_fd = -1, .may_move = true};
	struct recover_entry own = {0};
	struct buf report = {0};
	int rc = open_lines(r, e);

	if (rc == 0 && !r->is_compare && config_is_arbiter(c))
		rc = err_set(e, ERR_REFUSED,
		             "node \"%s\" is an arbiter, which cannot lead and has no key for the store's secrets: recover a "
		             "data "
		             "node or restore a backup (see lost-majority.md); nothing was changed",
		             c->node);
	if (rc == 0)
		rc = offline_open(&d, c, e);
	if (rc == 0)
		rc = recover_describe(&d, &own, e);
	if (rc == 0 && r->is_compare)
		print_entry(&own);
	for (unsigned i = 0; rc == 0 && i < r->with_count; i++)
		rc = compare_with(&own, r->with[i], r->lines[i], e);
	if (rc == 0 && !r->is_compare)
		rc = ask(r, &own, e);
	if (rc == 0 && !r->is_compare)
		rc = recover_apply(&d, r->is_repair ? &report : NULL, e);
	if (report.len > 0)
		fputs(report.data, stdout);
	buf_done(&report);
	if (rc == 0 && !r->is_compare)
		printf("cluster %s now consists of %s only: start mhad here, then add the other nodes again\n", own.cluster,
		       own.node);
	node_disk_close(&d);
	for (unsigned i = 0; i < r->with_count; i++)
		if (r->lines[i] != NULL)
			fclose(r->lines[i]);
	return rc;
}

int recover_main(int argc, char **argv)
{
	struct request r = {.config = CONFIG_DEFAULT_PATH};
	struct config *c;
	struct err e = ERR_INIT;
	const struct option_row rows[] = {
	        {.name = "config", .text = &r.config},
	        {.name = "compare", .is_given = &r.is_compare},
	        {.name = "with", .text = r.with, .count = &r.with_count, .max = WITH_MAX},
	        {.name = "yes-i-know-the-cluster", .text = &r.known_cluster},
	        {.name = "repair", .is_given = &r.is_repair},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result != OPTION_OK || optind != argc || r.with_count > WITH_MAX)
		return option_usage(result, usage);

	int rc = config_load(r.config, &c, &e);

	if (rc == 0) {
		log_init("mhad recover", c->node);
		rc = run(&r, c, &e);
		config_free(c);
	}
	return offline_end(rc, &e);
}
