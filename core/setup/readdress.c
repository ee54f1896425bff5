/* Each file first gets a second name, FILE.before. Replacing the member list then commits the mapping. A file that still is
 * its FILE.before has not been rewritten yet, so a second run maps nothing twice. */
#include "core/setup/readdress.h"

#include "core/base/file.h"
#include "core/base/listen.h"
#include "core/base/object.h"
#include "core/base/option.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/config/listen_allow.h"
#include "core/config/mapping.h"
#include "core/config/roster.h"
#include "core/crypto/trust_files.h"
#include "core/setup/files.h"
#include "core/setup/progress.h"
#include "core/setup/system/address_probe.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/service.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define WAIT_MS  300000
#define TEXT_MAX (1 << 20)
#define ACL      "system.posix_acl_access"

static const char usage[] = "usage: mhad readdress [OPTION...] OLD=NEW...\n"
                            "Gives the nodes and VIPs new addresses, and restarts mhad. OLD and NEW are addresses or subnets.\n"
                            "Run the same command on every host, once the host has its new address.\n"
                            "  --clone         this is a copy of a cluster that still exists: stop the copy's backups,\n"
                            "                  archiving, subscriptions and schedulers\n"
                            "  --force         do not compare the mapping with the network\n"
                            "  --undo          take back this host's last mapping, unless the cluster has applied it\n"
                            "  --config FILE   the node's configuration (default: " CONFIG_DEFAULT_PATH ")\n";

/* In the order in which they are rewritten. */
enum { ROSTER, CATALOG, HOSTS, PERMITS, LISTEN, CONFIG, FILE_COUNT };

struct file {
	char path[PATH_MAX], before[PATH_MAX + sizeof ".before"];
};

struct job {
	const char *config_path;
	bool is_clone, is_forced, is_undo;
	struct buf mapping;
	struct config *config;
	struct roster roster;
	struct file files[FILE_COUNT];
};

static int load(struct job *j, struct err *e)
{
	char listen[PATH_MAX];

	TRY(config_load(j->config_path, &j->config, e));
	snprintf(j->files[ROSTER].path, PATH_MAX, "%s/roster/nodes.json", j->config->state_dir);
	snprintf(j->files[HOSTS].path, PATH_MAX, "%s/hosts", j->config->state_dir);
	catalog_path(j->config, j->files[CATALOG].path, PATH_MAX);
	if (realpath(j->config->vip_allow, j->files[PERMITS].path) == NULL)
		j->files[PERMITS].path[0] = '\0';
	if (realpath(listen_allow_path(j->config->vip_allow, listen), j->files[LISTEN].path) == NULL)
		j->files[LISTEN].path[0] = '\0';
	if (realpath(j->config_path, j->files[CONFIG].path) == NULL)
		return err_sys(e, errno, "%s", j->config_path);
	for (struct file *f = j->files; f < j->files + FILE_COUNT; f++)
		if (f->path[0] != '\0')
			snprintf(f->before, sizeof f->before, "%.*s.before", PATH_MAX, f->path);

	int rc = roster_load(j->config, &j->roster, e);

	if (rc == ERR_NOTFOUND)
		return err_set(e, ERR_REFUSED, "this host belongs to no cluster yet: edit %s instead", j->config_path);
	return rc;
}

static bool is_pending(const struct file *f)
{
	return host_is_same_file(f->path, f->before);
}

/* The number of the member list before the last mapping. 0: the files FILE.before belong to no committed mapping. */
static uint64_t number_before(const struct job *j)
{
	json_auto_t *before = json_load_file(j->files[ROSTER].before, 0, NULL);

	if (strcmp(object_text(before, "readdressed"), j->roster.readdressed) == 0)
		return 0;
	return (uint64_t)object_number(before, "number");
}

static bool is_interrupted(const struct job *j)
{
	return number_before(j) != 0 && is_pending(&j->files[CONFIG]);
}

/* --- checks --- */

/* Whether a line of vip.allow that begins with `kind` covers the address, once the mapping is applied to that line. */
static bool is_permitted(const struct job *j, const char *mapping, const char *kind, const char *address)
{
	char line[256], word[16], value[64], net[NETWORK_NET_BYTES];
	AUTO(fclose_local) FILE *f = fopen(j->files[PERMITS].path, "re");
	bool is_found = false;

	if (f == NULL)
		return false;
	while (!is_found && fgets(line, sizeof line, f) != NULL) {
		AUTO(free_local) char *mapped = mapping_apply(mapping, line);

		if (sscanf(mapped, "%15s %63s", word, value) == 2 && strncmp(word, kind, strlen(kind)) == 0)
			is_found = network_parse(value, net) && network_contains(net, address);
	}
	return is_found;
}

/* moves has the old addresses by the new ones. */
static int add_move(const struct job *j, const char *kind, const char *old, json_t *moves, struct err *e)
{
	AUTO(free_local) char *moved = mapping_apply(j->mapping.data, old);
	const char *other = object_text(moves, moved);

	if (other[0] != '\0' && strcmp(other, old) != 0)
		return err_set(e, ERR_INVAL, "both %s and %s would have the address %s", other, old, moved);
	if (j->is_clone && strcmp(old, moved) == 0)
		return err_set(e, ERR_INVAL, "the clone would share %s with its original: add %s=NEW", old, old);
	if (is_permitted(j, "", kind, old) && !is_permitted(j, j->mapping.data, kind, moved))
		return err_set(e, ERR_INVAL, "%s would not permit the %s %s: map both the subnet and %s", j->config->vip_allow,
		               kind, moved, old);
	json_object_set_new(moves, moved, json_string(old));
	return ERR_OK;
}

static int check_own_address(const struct job *j, const struct roster_node *own, const json_t *moves, struct err *e)
{
	AUTO(free_local) char *moved = mapping_apply(j->mapping.data, own->address);
	bool is_vacated = json_object_get(moves, own->address) == NULL && !listen_is_here(own->address);
	struct err used = ERR_INIT;

	if (!listen_is_here(moved))
		return err_set(e, ERR_REFUSED,
		               "node %s would be at %s, which this host does not have: configure it first, or add %s=NEW",
		               own->name, moved, own->address);
	if (is_vacated && !j->is_clone && network_connect(own->address, own->peer_port) == 0)
		return err_set(e, ERR_REFUSED,
		               "a node is running at %s: give --clone if this host is a copy of it, otherwise --force",
		               own->address);
	if (strcmp(moved, own->address) != 0 && address_probe(moved, NULL, &used) == ERR_EXISTS)
		return err_set(e, ERR_REFUSED, "%s: give this host an unused address", used.text);
	return ERR_OK;
}

/* The hosts that were readdressed earlier may have raised the VIP already. Its holder listens on the peer port there too. */
static bool may_be_ours(const struct job *j, const char *vip)
{
	bool is_found = false;

	for (const struct roster_node *n = j->roster.nodes; !is_found && n < j->roster.nodes + j->roster.count; n++) {
		AUTO(free_local) char *moved = mapping_apply(j->mapping.data, n->address);

		if (!n->is_removed && strcmp(n->name, j->config->node) != 0 && network_connect(moved, n->peer_port) == 0)
			is_found = strcmp(moved, n->address) != 0 || network_connect(vip, n->peer_port) != ECONNREFUSED;
	}
	return is_found;
}

/* Probes on the interface that vip.allow will choose once it is rewritten. */
static int probe_vip(const struct job *j, const char *vip, struct err *e)
{
	char path[] = "/run/mhad-vip.allow.XXXXXX";
	AUTO(buf_done) struct buf text = {};

	TRY(file_read_tail(j->files[PERMITS].path, TEXT_MAX, &text, e));
	if (text.len == 0)
		return ERR_OK;

	AUTO(free_local) char *mapped = mapping_apply(j->mapping.data, text.data);
	AUTO(close_local) int fd = mkostemp(path, O_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "could not create a file in /run");

	int errnum = save_write(fd, mapped, strlen(mapped));
	int rc = errnum == 0 ? address_probe(vip, path, e) : err_sys(e, errnum, "could not write %s", path);

	(void)unlink(path);
	return rc;
}

static int check_new_vip(const struct job *j, const json_t *vips, const char *old, struct err *e)
{
	static struct network network;
	AUTO(free_local) char *vip = mapping_apply(j->mapping.data, old);
	bool is_served = is_permitted(j, j->mapping.data, "vip", vip);
	bool is_new = j->is_clone || object_find(vips, "address", vip) == NULL;
	struct err why = ERR_INIT;
	int found = is_served ? probe_vip(j, vip, &why) : address_probe(vip, NULL, &why);

	network_scan(&network);
	if (is_new && network_find(&network, vip) != NULL)
		return err_set(e, ERR_REFUSED, "%s is an address of this host: add %s=NEW with an unused address", vip, old);
	if (found == ERR_EXISTS && is_new && !may_be_ours(j, vip))
		return err_set(e, ERR_REFUSED, "%s: add %s=NEW with an unused address, or --force if that machine is a member",
		               why.text, old);
	if (found == ERR_NOTFOUND && is_served)
		return err_set(e, ERR_REFUSED, "VIP %s; configure the network first, or correct `dev` in %s", why.text,
		               j->config->vip_allow);
	if (found != ERR_OK && found != ERR_EXISTS && is_served)
		dialog_say("warning: could not check that the VIP is unused: %s", why.text);
	return ERR_OK;
}

static int check_addresses(const struct job *j, struct err *e)
{
	json_auto_t *vips = catalog_read_vips(j->config);
	json_auto_t *moves = json_object();
	const struct roster_node *own = NULL;
	bool has_change = false;
	const char *moved;
	json_t *old;

	for (const struct roster_node *n = j->roster.nodes; n < j->roster.nodes + j->roster.count; n++) {
		if (strcmp(n->name, j->config->node) == 0)
			own = n;
		if (!n->is_removed)
			TRY(add_move(j, "peer", n->address, moves, e));
	}
	for (size_t i = 0; i < json_array_size(vips); i++)
		TRY(add_move(j, "vip", object_text(json_array_get(vips, i), "address"), moves, e));
	if (own != NULL && !j->is_forced)
		TRY(check_own_address(j, own, moves, e));
	for (size_t i = 0; !j->is_forced && i < json_array_size(vips); i++)
		TRY(check_new_vip(j, vips, object_text(json_array_get(vips, i), "address"), e));
	json_object_foreach(moves, moved, old) {
		has_change |= strcmp(json_string_value(old), moved) != 0;
		dialog_say("%s -> %s", json_string_value(old), moved);
	}
	if (!has_change && !j->is_forced)
		return err_set(e, ERR_REFUSED, "the mapping changes the address of no node and no VIP");
	return ERR_OK;
}

static int check_mapping(const struct job *j, struct err *e)
{
	if (is_interrupted(j))
		return err_set(e, ERR_REFUSED, "an earlier command was interrupted: mhad readdress %s repeat it first",
		               mapping_last(j->roster.readdressed));
	if (strlen(j->roster.readdressed) + j->mapping.len >= sizeof j->roster.readdressed)
		return err_set(e, ERR_REFUSED, "the list of this cluster's mappings is full: use `mha-shell node move`");
	if (j->is_clone && j->config->fence.command != NULL)
		return err_set(e, ERR_REFUSED, "the clone could fence the original's hosts: remove `fence` from %s first",
		               j->config_path);
	return check_addresses(j, e);
}

/* --- files --- */

/* Keeps the owner, the mode and the access control list. Other users own some directories, so no link is followed. */
static int replace(const struct file *f, const char *text, struct err *e)
{
	char beside[sizeof f->before], acl[1024];
	ssize_t acl_len = lgetxattr(f->path, ACL, acl, sizeof acl);
	struct stat st;
	int fd, errnum;

	dialog_say("writing %s", f->path);
	snprintf(beside, sizeof beside, "%s.new", f->path);
	(void)unlink(beside);
	if (lstat(f->path, &st) != 0 || !S_ISREG(st.st_mode))
		return err_set(e, ERR_IO, "%s is not a regular file", f->path);
	fd = open(beside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return err_sys(e, errno, "could not create %s", beside);
	if (fchown(fd, st.st_uid, st.st_gid) != 0 || fchmod(fd, st.st_mode & 0777) != 0 ||
	    (acl_len > 0 && fsetxattr(fd, ACL, acl, (size_t)acl_len, 0) != 0))
		errnum = errno;
	else
		errnum = save_write(fd, text, strlen(text));
	close(fd);
	if (errnum == 0 && rename(beside, f->path) != 0)
		errnum = errno;
	if (errnum != 0)
		return err_sys(e, errnum, "could not write %s", f->path);
	return save_sync_parent(f->path, e);
}

/* The node's user could make the catalog a link to a file that only root may read. */
static int rewrite(const struct job *j, const struct file *f, struct err *e)
{
	AUTO(close_local) int fd = open(f->path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	char text[TEXT_MAX];

	if (fd < 0)
		return err_sys(e, errno, "could not open %s", f->path);

	ssize_t len = read(fd, text, sizeof text);

	if (len < 0 || len == sizeof text)
		return err_sys(e, len < 0 ? errno : EFBIG, "could not read %s", f->path);
	text[len] = '\0';

	AUTO(free_local) char *mapped = mapping_apply(j->mapping.data, text);

	return replace(f, mapped, e);
}

static int keep(const struct file *f, struct err *e)
{
	(void)unlink(f->before);
	if (save_is_absent(f->path))
		return ERR_OK;
	if (link(f->path, f->before) != 0)
		return err_sys(e, errno, "could not create %s", f->before);
	return save_sync_parent(f->before, e);
}

/* The database's user owns the directory, so no link is followed. */
static int mark_instance(const char *dir, const char *group, const void *is_clone, struct err *e)
{
	AUTO(close_local) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	bool is_done;

	if (fd < 0)
		return errno == ENOTDIR ? ERR_OK : err_sys(e, errno, "could not open %s", dir);
	if (*(const bool *)is_clone)
		is_done = mknodat(fd, MAPPING_CLONE_MARK, S_IFREG | 0644, 0) == 0 || errno == EEXIST;
	else
		is_done = unlinkat(fd, MAPPING_CLONE_MARK, 0) == 0 || errno == ENOENT;
	if (!is_done || fsync(fd) != 0)
		return err_sys(e, errno, "could not record whether group \"%s\" is a clone", group);
	return ERR_OK;
}

static int mark_instances(const struct job *j, bool is_clone, struct err *e)
{
	char dir[PATH_MAX];

	snprintf(dir, sizeof dir, "%s/dbd", j->config->state_dir);
	if (save_is_absent(dir))
		return ERR_OK;
	return file_each_entry(dir, mark_instance, &is_clone, e);
}

/* The number of the member list stays: only the store counts it. */
static int commit(struct job *j, struct err *e)
{
	struct roster *r = &j->roster;

	TRY(roster_load(j->config, r, e)); /* again, now that mhad has stopped */
	for (int i = 0; i < FILE_COUNT; i++)
		TRY(keep(&j->files[i], e));
	for (struct roster_node *n = r->nodes; n < r->nodes + r->count; n++) {
		AUTO(free_local) char *moved = mapping_apply(j->mapping.data, n->address);

		STR_COPY(n->address, moved);
	}

	size_t len = strlen(r->readdressed);

	str_copy(r->readdressed + len, sizeof r->readdressed - len, j->mapping.data);
	AUTO(free_local) char *text = roster_format(r);

	return replace(&j->files[ROSTER], text, e);
}

static int apply(struct job *j, struct err *e)
{
	bool is_new = strcmp(mapping_last(j->roster.readdressed), j->mapping.data) != 0;

	if (!is_new && !is_interrupted(j)) {
		dialog_say("this host has that mapping already");
		return ERR_OK;
	}
	if (is_new)
		TRY(check_mapping(j, e));
	TRY(service_stop(j->config, j->config_path, e));
	if (is_new && j->is_clone) /* first, because the commit lets the servers start */
		TRY(mark_instances(j, true, e));
	if (is_new)
		TRY(commit(j, e));

	/* During a replacement of the CA, clients would get this certificate with the old addresses. */
	trust_files_remove(j->config, TRUST_PREVIOUS);
	for (int i = ROSTER + 1; i < FILE_COUNT; i++)
		if (is_pending(&j->files[i]))
			TRY(rewrite(j, &j->files[i], e));
	return ERR_OK;
}

/* The commit in the store raises the number of the member list. */
static int undo(const struct job *j, struct err *e)
{
	uint64_t number = number_before(j);

	if (number == 0)
		return err_set(e, ERR_REFUSED, "this host has no mapping to take back");
	if (number != j->roster.number)
		return err_set(e, ERR_REFUSED,
		               "the cluster has applied the mapping: run `mhad readdress NEW=OLD` on every host");
	TRY(service_stop(j->config, j->config_path, e));
	for (int i = FILE_COUNT - 1; i >= 0; i--) {
		const struct file *f = &j->files[i];

		if (is_pending(f))
			TRY(file_remove(f->before, e));
		else if (rename(f->before, f->path) == 0)
			TRY(save_sync_parent(f->path, e));
		else if (errno != ENOENT)
			return err_sys(e, errno, "could not restore %s", f->path);
	}
	if (strstr(mapping_last(j->roster.readdressed), MAPPING_CLONE) != NULL)
		return mark_instances(j, false, e);
	return ERR_OK;
}

/* --- the command --- */

static int run(struct job *j, const char *pairs, struct err *e)
{
	TRY(files_lock(e));
	if (j->is_undo) {
		TRY(load(j, e));
		TRY(undo(j, e));
		printf("The mapping is taken back, and mhad is stopped. Run `mhad readdress` again, or start mhad.\n");
		return ERR_OK;
	}
	TRY(mapping_parse(pairs, j->is_clone, &j->mapping, e));
	TRY(load(j, e));
	TRY(apply(j, e));

	const struct progress progress = {.config = j->config, .timeout_ms = WAIT_MS};
	json_auto_t *status = NULL;

	TRY(service_start(j->config, j->config_path, false, e));
	TRY(progress_wait_for_node(&progress, e));
	if (j->roster.count == 1) /* other hosts may come much later */
		TRY(progress_wait(&progress, PROGRESS_LEADER, &status, e));

	printf("Node %s is readdressed.\n", j->config->node);
	if (status == NULL)
		printf("The cluster has a leader once most of its hosts are.\n");
	if (status == NULL || object_find(json_object_get(status, "groups"), "state", "stopped") != NULL)
		printf("If no host has booted since a `cluster stop`, run `mha-shell cluster start`.\n");
	printf("`mha-shell cluster status` shows whether clients are served.\n");
	return ERR_OK;
}

int readdress_main(int argc, char **argv)
{
	static struct job j = {.config_path = CONFIG_DEFAULT_PATH};
	const struct option_row rows[] = {
	        {.name = "config", .text = &j.config_path, .letter = 'c'},
	        {.name = "clone", .is_given = &j.is_clone},
	        {.name = "force", .is_given = &j.is_forced},
	        {.name = "undo", .is_given = &j.is_undo},
	        {.name = "help", .letter = 'h', .result = OPTION_HELP},
	        {},
	};
	AUTO(buf_done) struct buf pairs = {0};
	struct err e = ERR_INIT;
	enum option_result result = option_parse(argc, argv, rows);

	if (result != OPTION_OK || (optind == argc) != j.is_undo)
		return option_usage(result, usage);
	for (int i = optind; i < argc; i++)
		buf_printf(&pairs, "%s ", argv[i]);

	int rc = run(&j, pairs.data, &e);

	if (rc != ERR_OK)
		dialog_say("mhad: %s", e.text);
	buf_done(&j.mapping);
	config_free(j.config);
	return dialog_exit_code(rc);
}
