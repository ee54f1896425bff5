#include "drivers/common/set_aside.h"

#include "core/base/fs_space.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define DAY_S         86400
#define SEEN_S        600 /* an entry's modification time says when it was last seen, to this precision */
#define GAP_S         3600
#define RESERVE_BYTES (64 << 20)      /* left free for the server and the store */
#define INFO_FILE     "SET-ASIDE.txt" /* in each entry; its modification time is the entry's age */
#define EXPIRING_FILE "EXPIRING"      /* in an entry whose removal has been announced */
#define KEEP_FILE     "KEEP"          /* created by an operator: the entry never expires */
#define PROVISIONAL   "replaced"      /* a work directory */

#define INFO_MAX     8192
#define INFO_START   "Set aside by mha4rdb: "
#define INFO_EXPIRES "\nExpires: after set_aside_days, because "
#define INFO_STAYS   "\nExpires: never"

#define LINKS_FILE "SET-ASIDE.links" /* in an entry: "\nPATH -> TARGET" for each link that was followed */
#define LINKS_MAX  (1 << 20)
#define WAITING    "waiting for space to set aside diverged data"

char *set_aside_preferred_dir(const struct config_instance *inst, char *buf)
{
	size_t len = strlen(inst->data_dir);

	while (len > 1 && inst->data_dir[len - 1] == '/')
		len--;
	if (inst->set_aside_dir != NULL)
		str_copy(buf, DRIVER_PATH_SIZE, inst->set_aside_dir);
	else
		snprintf(buf, DRIVER_PATH_SIZE, "%.*s.set-aside", (int)len, inst->data_dir);
	return buf;
}

static int make_writable_dir(const char *dir, struct err *e)
{
	TRY(file_make_dirs(dir, 0700, e));
	if (access(dir, W_OK) != 0)
		return err_sys(e, errno, "write to \"%s\"", dir);
	return ERR_OK;
}

static int make_root(const struct driver_ctx *ctx, char *root, struct err *e)
{
	if (make_writable_dir(set_aside_preferred_dir(ctx->inst, root), e) == ERR_OK)
		return ERR_OK;
	if (ctx->inst->set_aside_dir == NULL && file_make_dirs(driver_path(ctx, "set-aside", root), 0700, e) == ERR_OK)
		return ERR_OK;
	return err_wrap(e, "set_aside_dir");
}

/* Several instances may share a directory, so names carry the group. Returns buf. */
static char *work_path(const struct driver_ctx *ctx, const char *root, const char *state, char *buf, size_t size)
{
	snprintf(buf, size, "%s/.%s-%s", root, state, ctx->inst->group);
	return buf;
}

static uint64_t megabytes(uint64_t bytes)
{
	return (bytes + (1 << 20) - 1) >> 20;
}

/* "GROUP-20261225T...", which a group named "GROUP-2" does not match. */
static bool is_own_entry(const struct driver_ctx *ctx, const char *name)
{
	size_t len = strlen(ctx->inst->group);

	return strncmp(name, ctx->inst->group, len) == 0 && name[len] == '-' && strspn(name + len + 1, "0123456789") == 8 &&
	       name[len + 9] == 'T';
}

static uint64_t bytes_on_data_disk(const struct driver_ctx *ctx, const char *root)
{
	char path[DRIVER_PATH_SIZE + NAME_MAX + 2];
	const struct tree entry = {path, NULL};
	struct stat here, data;
	uint64_t total = 0, bytes;

	if (stat(root, &here) != 0 || stat(ctx->inst->data_dir, &data) != 0 || here.st_dev != data.st_dev)
		return 0;

	AUTO(closedir_local) DIR *dir = opendir(root);
	if (dir == NULL)
		return 0;
	for (const struct dirent *d; (d = readdir(dir)) != NULL;) {
		snprintf(path, sizeof path, "%s/%s", root, d->d_name);
		if (is_own_entry(ctx, d->d_name) && tree_measure(&entry, NULL, &bytes, NULL) == ERR_OK)
			total += bytes;
	}
	return total;
}

/* Entries may be the only copy, so none is removed for space. Instead the reserve grows with them, up to a tenth of the data
 * disk: a series of rejoins stops before the server runs out of space, and the first one needs no more than it takes. */
static int check_space(const struct driver_ctx *ctx, const char *root, uint64_t bytes, struct err *e)
{
	struct fs_space fs;
	uint64_t available, tenth, kept = 0;
	/* The few logs of a rewind must not keep a server with a nearly full disk out of its group. */
	uint64_t reserve = MAX(RESERVE_BYTES, MIN(bytes, space_reserve_bytes(root)));

	if (!fs_space_read(root, &fs))
		return errno == ENOTSUP ? ERR_OK : err_sys(e, errno, "statvfs \"%s\"", root);
	available = fs.free_bytes;
	tenth = fs.total_bytes / 10;
	if (available < bytes + reserve + tenth)
		kept = bytes_on_data_disk(ctx, root);
	bytes += kept < tenth ? kept : tenth;
	if (bytes == 0 || available >= bytes + reserve)
		return ERR_OK;
	return err_set(e, ERR_UNREACHABLE,
	               WAITING " (%" PRIu64 " MB needed, %" PRIu64 " MB free): change set_aside_dir or free up space in %s",
	               megabytes(bytes + reserve), available >> 20, root);
}

int set_aside_give_up(int rc, struct err *e)
{
	struct err cause = *e;

	if (rc != ERR_UNREACHABLE || strncmp(cause.text, WAITING, strlen(WAITING)) != 0)
		return rc;
	return err_set(e, ERR_UNREACHABLE, "not enough space to set the present data aside%s", cause.text + strlen(WAITING));
}

/* Creates the directory and removes what an interrupted attempt has left in it. */
static int prepare_root(const struct driver_ctx *ctx, char *root, struct err *e)
{
	char partial[PATH_MAX];

	TRY(make_root(ctx, root, e));
	return file_remove_tree(work_path(ctx, root, "partial", partial, sizeof partial), true, e);
}

static void name_entry(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *kind, struct set_aside *s)
{
	time_t now = time(NULL);
	char stamp[20];
	struct tm tm;

	strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
	snprintf(s->name, sizeof s->name, "%s-%s-epoch%" PRIu64 "-%s", ctx->inst->group, stamp, order->epoch, kind);
	s->proof = NULL;
	if (order->mode == DBD_REJOIN_REQUESTED)
		s->proof = "it was replaced on request";
	else if (order->mode == DBD_REJOIN_REDUNDANT)
		s->proof = "the primary has every acknowledged commit";
	s->is_provisional = order->type == DBD_INSTALL;
	if (s->is_provisional)
		snprintf(s->name, sizeof s->name, "." PROVISIONAL "-%s", ctx->inst->group);
}

int set_aside_begin(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *kind, uint64_t bytes,
                    struct set_aside *ret, struct err *e)
{
	char root[DRIVER_PATH_SIZE];

	TRY(prepare_root(ctx, root, e));
	TRY(check_space(ctx, root, bytes, e));
	name_entry(ctx, order, kind, ret);
	return file_make_dirs(work_path(ctx, root, "partial", ret->dir, sizeof ret->dir), 0700, e);
}

int set_aside_copy(const struct set_aside *s, const char *path, struct err *e)
{
	const char *slash = strrchr(path, '/');
	char to[PATH_MAX];

	snprintf(to, sizeof to, "%s/%s", s->dir, slash != NULL ? slash + 1 : path);
	return file_copy(path, to, e);
}

static int write_info(const struct driver_ctx *ctx, const struct set_aside *s, const char *what, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	snprintf(path, sizeof path, "%s/" INFO_FILE, s->dir);
	buf_printf(&text, INFO_START "%s\nGroup: %s\nNode: %s\nEngine: %s\nData directory: %s", what, ctx->inst->group,
	           ctx->cfg->node, ctx->inst->engine, ctx->inst->data_dir);
	if (s->proof != NULL)
		buf_printf(&text, INFO_EXPIRES "%s\n\n", s->proof);
	else
		buf_puts(&text, INFO_STAYS "\n\nThis may be the only copy of acknowledged commits. Retrieve what you need, and "
		                           "then delete this directory.\n");
	buf_puts(&text, "See the runbook \"Retrieving set-aside data\" (runbooks/set-aside.md).\n"
	                "To keep this directory without an alert, create a file named " KEEP_FILE " in it.\n");
	return file_write(path, text.data, text.len, e);
}

int set_aside_commit(const struct driver_ctx *ctx, struct set_aside *s, const char *what, struct err *e)
{
	assert(s->dir[0] != '\0');

	const struct tree entry = {s->dir, NULL};
	char path[PATH_MAX];
	size_t len = (size_t)snprintf(path, sizeof path, "%.*s/%s", (int)(strrchr(s->dir, '/') - s->dir), s->dir, s->name);
	uint64_t bytes;

	TRY(write_info(ctx, s, what, e));
	TRY(tree_measure(&entry, NULL, &bytes, e));
	TRY(tree_sync(&entry, e));
	for (unsigned i = 2; file_exists(path); i++)
		snprintf(path + len, sizeof path - len, "-%u", i);
	if (rename(s->dir, path) != 0)
		return err_sys(e, errno, "rename \"%s\"", s->dir);
	s->dir[0] = '\0';
	TRY(save_sync_parent(path, e));
	if (!s->is_provisional)
		driver_note(ctx, ERR_EXISTS, "set aside %" PRIu64 " MB in %s: %s", megabytes(bytes), path, what);
	return ERR_OK;
}

int set_aside_settle(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char root[DRIVER_PATH_SIZE];
	struct set_aside s;

	TRY(prepare_root(ctx, root, e));
	if (!file_exists(work_path(ctx, root, PROVISIONAL, s.dir, sizeof s.dir)))
		return ERR_OK;
	if (order == NULL)
		return file_remove_tree(s.dir, true, e);
	name_entry(ctx, order, "data", &s);
	return set_aside_commit(ctx, &s, "the old data directory", e);
}

int set_aside_publish(const struct driver_ctx *ctx, uint64_t epoch, const char *purpose, const char *what, struct err *e)
{
	struct set_aside s;

	TRY(set_aside_work_dir(ctx, purpose, s.dir, sizeof s.dir, e));
	name_entry(ctx, &(struct dbd_msg){.epoch = epoch}, purpose, &s);
	s.proof = "it has no data of the database";
	return set_aside_commit(ctx, &s, what, e);
}

void set_aside_abort(const struct set_aside *s)
{
	if (s->dir[0] != '\0')
		(void)file_remove_tree(s->dir, true, NULL); /* set_aside_begin tries again and reports a failure */
}

int set_aside_check_space(const struct driver_ctx *ctx, const char *const *follow, struct err *e)
{
	const struct tree data = {ctx->inst->data_dir, follow};
	char root[DRIVER_PATH_SIZE];
	uint64_t bytes;

	TRY(prepare_root(ctx, root, e));
	TRY(tree_measure(&data, root, &bytes, e));
	return check_space(ctx, root, bytes, e);
}

static bool has_entry(const struct driver_ctx *ctx, const char *root, uint64_t epoch, const char *kind)
{
	char pattern[160];
	AUTO(closedir_local) DIR *dir = opendir(root);

	if (dir == NULL)
		return false;
	snprintf(pattern, sizeof pattern, "%s-????????T??????Z-epoch%" PRIu64 "-%s", ctx->inst->group, epoch, kind);
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
		if (fnmatch(pattern, entry->d_name, 0) == 0)
			return true;
	return false;
}

static int add_link(const struct tree_entry *entry, void *text, struct err *)
{
	char target[PATH_MAX];

	if (entry->is_link && file_read_link(entry->path, target))
		buf_printf(text, "\n%s -> %s", entry->relative, target);
	return ERR_OK;
}

static int record_links(const struct tree *data, const char *entry, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	TRY(tree_visit(data, &(struct tree_visitor){.visit = add_link, .arg = &text}, e));
	snprintf(path, sizeof path, "%s/" LINKS_FILE, entry);
	if (text.len > 0)
		TRY(file_write(path, text.data, text.len, e));
	return ERR_OK;
}

bool set_aside_read_link(const char *copy, const char *relative, char *ret)
{
	char path[PATH_MAX], key[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	snprintf(path, sizeof path, "%s/" LINKS_FILE, copy);
	if (file_read_tail(path, LINKS_MAX, &text, NULL) != ERR_OK || text.len == 0)
		return false;

	snprintf(key, sizeof key, "\n%s -> ", relative);
	const char *line = strstr(text.data, key);
	if (line == NULL)
		return false;
	snprintf(ret, PATH_MAX, "%.*s", (int)strcspn(line + strlen(key), "\n"), line + strlen(key));
	return true;
}

static void list_data_in(const struct driver_ctx *ctx, const char *root, uint64_t epoch, struct buf *ret)
{
	const struct dirent *d;
	AUTO(closedir_local) DIR *dir = opendir(root);

	if (dir == NULL)
		return;
	while ((d = readdir(dir)) != NULL) {
		char *at = is_own_entry(ctx, d->d_name) ? strstr(d->d_name + strlen(ctx->inst->group), "-epoch") : NULL;

		if (at != NULL && strtoull(at + strlen("-epoch"), &at, 10) > epoch && fnmatch("-data*", at, 0) == 0)
			buf_printf(ret, "%s/%s%c", root, d->d_name, '\0');
	}
}

void set_aside_list_data(const struct driver_ctx *ctx, uint64_t epoch, struct buf *ret)
{
	char root[DRIVER_PATH_SIZE];

	list_data_in(ctx, set_aside_preferred_dir(ctx->inst, root), epoch, ret);
	list_data_in(ctx, driver_path(ctx, "set-aside", root), epoch, ret);
}

int set_aside_copy_data(const char *from, const char *const *follow, const char *to, struct err *e)
{
	const struct tree data = {from, follow};

	TRY(file_make_dirs(to, 0700, e));
	TRY(tree_copy(&data, to, e));
	return record_links(&data, to, e);
}

int set_aside_strip(const char *copy, struct err *e)
{
	static const char *const files[] = {INFO_FILE, LINKS_FILE, EXPIRING_FILE, KEEP_FILE};
	char path[PATH_MAX];

	for (size_t i = 0; i < countof(files); i++) {
		snprintf(path, sizeof path, "%s/%s", copy, files[i]);
		if (unlink(path) != 0 && errno != ENOENT && errno != EISDIR) /* a directory is a database of MySQL */
			return err_sys(e, errno, "remove \"%s\"", path);
	}
	return ERR_OK;
}

int set_aside_before_rewind(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *const *follow, struct err *e)
{
	const struct tree data = {ctx->inst->data_dir, follow};
	char root[DRIVER_PATH_SIZE];
	uint64_t bytes;

	if (order->mode != DBD_REJOIN_KEEP)
		return ERR_OK;
	TRY(make_root(ctx, root, e));
	if (has_entry(ctx, root, order->epoch, "data"))
		return ERR_OK;
	TRY(tree_measure(&data, NULL, &bytes, e));

	AUTO(set_aside_abort) struct set_aside s = {};
	TRY(set_aside_begin(ctx, order, "data", bytes, &s, e));
	TRY(set_aside_copy_data(data.root, follow, s.dir, e));
	return set_aside_commit(ctx, &s, "the data directory from before an unfit replica took over", e);
}

int set_aside_data_dir(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *const *follow, struct err *e)
{
	const struct tree data = {ctx->inst->data_dir, follow};
	AUTO(set_aside_abort) struct set_aside s = {};

	TRY(set_aside_check_space(ctx, follow, e));
	TRY(set_aside_begin(ctx, order, "data", 0, &s, e));
	TRY(tree_link(&data, s.dir, e));
	TRY(record_links(&data, s.dir, e));
	return set_aside_commit(ctx, &s, "the old data directory", e);
}

static int add_file(const struct driver_ctx *ctx, const char *target, const char *dir, const char *relative, bool may_link,
                    struct err *e)
{
	char from[PATH_MAX], to[PATH_MAX];
	struct stat st;

	snprintf(from, sizeof from, "%s/%s", dir, relative);
	snprintf(to, sizeof to, "%s/%s", target, relative);
	char *slash = strrchr(to, '/');
	*slash = '\0';
	TRY(file_make_dirs(to, 0700, e));
	*slash = '/';
	if (may_link && linkat(AT_FDCWD, from, AT_FDCWD, to, AT_SYMLINK_FOLLOW) == 0)
		return ERR_OK;
	if (stat(from, &st) != 0)
		return err_sys(e, errno, "stat \"%s\"", from);
	TRY(check_space(ctx, target, (uint64_t)st.st_size, e));
	return file_copy(from, to, e);
}

int set_aside_link(const struct driver_ctx *ctx, const char *from, const char *to, const char *relative, struct err *e)
{
	char path[PATH_MAX];

	TRY(add_file(ctx, to, from, relative, true, e));
	snprintf(path, sizeof path, "%s/%s", to, relative);
	TRY(file_sync(path, e));
	return save_sync_parent(path, e);
}

static int add_files(const struct driver_ctx *ctx, const struct set_aside *s, const char *dir, const struct buf *list,
                     bool may_link, struct err *e)
{
	for (size_t at = 0; at < list->len; at += strlen(list->data + at) + 1)
		TRY(add_file(ctx, s->dir, dir, list->data + at, may_link, e));
	return ERR_OK;
}

int set_aside_files(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir,
                    const struct set_aside_files *files, struct err *e)
{
	const char *first = files->removed.len > 0 ? files->removed.data : files->changed.data;
	AUTO(set_aside_abort) struct set_aside s = {};
	char what[160];

	if (first == NULL)
		return ERR_OK;
	TRY(set_aside_begin(ctx, order, "files", 0, &s, e));
	TRY(add_files(ctx, &s, dir, &files->removed, true, e));
	TRY(add_files(ctx, &s, dir, &files->changed, false, e));

	/* The order's mode says nothing of files that the peer has lost. */
	s.proof = files->are_unused ? "the primary no longer uses these files" : NULL;
	snprintf(what, sizeof what, "files that %s lacks, such as %.80s", order->peer_node, first);
	return set_aside_commit(ctx, &s, what, e);
}

int set_aside_work_dir(const struct driver_ctx *ctx, const char *purpose, char *buf, size_t size, struct err *e)
{
	char root[DRIVER_PATH_SIZE];

	TRY(make_root(ctx, root, e));
	work_path(ctx, root, purpose, buf, size);
	return ERR_OK;
}

/* Seconds since the entry's file was written; -1 if it does not exist. */
static int64_t age_of(const char *entry, const char *file, time_t now)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof path, "%s/%s", entry, file);
	if (stat(path, &st) != 0)
		return -1;
	return now > st.st_mtime ? now - st.st_mtime : 0;
}

static int set_time(const char *path, time_t at, struct err *e)
{
	const struct timespec times[2] = {{.tv_sec = at}, {.tv_sec = at}};

	if (utimensat(AT_FDCWD, path, times, 0) != 0)
		return err_sys(e, errno, "set the time of \"%s\"", path);
	return ERR_OK;
}

/* An entry ages only while it is watched. After a jump of the clock or a downtime, its files get back the age that they had
 * when it was last seen. Repeating this after a crash can only make them younger. */
static int skip_gap(const char *entry, time_t now, struct err *e)
{
	static const char *const files[] = {INFO_FILE, EXPIRING_FILE};
	char path[PATH_MAX];
	struct stat st;

	if (stat(entry, &st) != 0)
		return err_sys(e, errno, "stat \"%s\"", entry);
	time_t gap_s = now - st.st_mtime;
	if (gap_s > -SEEN_S && gap_s < SEEN_S)
		return ERR_OK;
	for (size_t i = 0; i < countof(files); i++) {
		snprintf(path, sizeof path, "%s/%s", entry, files[i]);
		if (stat(path, &st) == 0 && (gap_s > GAP_S || st.st_mtime > now))
			TRY(set_time(path, MIN(st.st_mtime + gap_s, now), e));
	}
	return set_time(entry, now, e);
}

/* Promise 4. Releases up to 0.5 recorded no reason, and only two of their descriptions prove one. */
static bool may_expire(const char *entry)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	snprintf(path, sizeof path, "%s/" INFO_FILE, entry);
	if (file_read_tail(path, INFO_MAX, &text, NULL) != ERR_OK || text.len == 0 || strstr(text.data, INFO_STAYS) != NULL)
		return false;
	return strstr(text.data, INFO_EXPIRES) != NULL || strstr(text.data, INFO_START "0 commits, ") == text.data ||
	       strstr(text.data, INFO_START "the server's logs\n") == text.data;
}

/* ret_oldest is replaced by an entry whose name is earlier. */
static unsigned count_kept_in(const struct driver_ctx *ctx, const char *root, char ret_oldest[PATH_MAX])
{
	char entry[DRIVER_PATH_SIZE + NAME_MAX + 2];
	AUTO(closedir_local) DIR *dir = opendir(root);
	const struct dirent *d;
	unsigned count = 0;

	if (dir == NULL)
		return 0;
	while ((d = readdir(dir)) != NULL) {
		snprintf(entry, sizeof entry, "%s/%s", root, d->d_name);
		if (!is_own_entry(ctx, d->d_name) || age_of(entry, INFO_FILE, 0) < 0)
			continue;
		if (age_of(entry, KEEP_FILE, 0) >= 0 || may_expire(entry))
			continue;
		count++;
		if (ret_oldest[0] == '\0' || strcmp(entry, ret_oldest) < 0)
			str_copy(ret_oldest, PATH_MAX, entry);
	}
	return count;
}

void set_aside_report(const struct driver_ctx *ctx, struct finding_list *ret)
{
	char root[DRIVER_PATH_SIZE], fallback[DRIVER_PATH_SIZE], oldest[PATH_MAX] = "", others[32] = "";
	unsigned count = count_kept_in(ctx, set_aside_preferred_dir(ctx->inst, root), oldest);

	if (strcmp(driver_path(ctx, "set-aside", fallback), root) != 0)
		count += count_kept_in(ctx, fallback, oldest);
	if (count > 1)
		snprintf(others, sizeof others, " (the first of %u)", count);
	if (count > 0)
		findings_set(ret, HEALTH_DATA_SET_ASIDE,
		             "set-aside data may be the only copy of acknowledged commits: read " INFO_FILE
		             " in %s%s, retrieve what you need, and delete that directory",
		             oldest, others);
}

static int expire_entry(const struct driver_ctx *ctx, const char *entry, const char *trash, struct err *e)
{
	int64_t days = ctx->inst->set_aside_days != NULL ? *ctx->inst->set_aside_days : CONFIG_SET_ASIDE_DAYS;
	time_t now = time(NULL);
	char mark[PATH_MAX];

	snprintf(mark, sizeof mark, "%s/" EXPIRING_FILE, entry);
	if (age_of(entry, INFO_FILE, now) < 0)
		return ERR_OK;
	if (days == 0 || age_of(entry, KEEP_FILE, now) >= 0 || !may_expire(entry))
		return file_remove(mark, e);
	TRY(skip_gap(entry, now, e));
	if (age_of(entry, INFO_FILE, now) < (days - 1) * DAY_S)
		return file_remove(mark, e);
	int64_t announced_s = age_of(entry, EXPIRING_FILE, now);
	if (announced_s < 0) {
		TRY(file_write(mark, "", 0, e));
		driver_note(ctx, ERR_EXISTS, "set-aside data expires in 24 hours; to keep it, create %s/" KEEP_FILE, entry);
		return ERR_OK;
	}
	if (announced_s < DAY_S || file_exists(trash))
		return ERR_OK;
	if (rename(entry, trash) != 0)
		return err_sys(e, errno, "remove \"%s\"", entry);
	driver_note(ctx, ERR_EXISTS, "set-aside data expired after %" PRId64 " days: removed %s", days, entry);
	return ERR_OK;
}

void set_aside_describe_usage(const struct driver_ctx *ctx, char *buf, size_t size)
{
	char root[DRIVER_PATH_SIZE];
	uint64_t bytes = bytes_on_data_disk(ctx, set_aside_preferred_dir(ctx->inst, root));

	if (bytes == 0)
		bytes = bytes_on_data_disk(ctx, driver_path(ctx, "set-aside", root));
	buf[0] = '\0';
	if (bytes > 0)
		snprintf(buf, size, "the data disk is full, and set-aside data takes %" PRIu64 " MB of it in %s",
		         megabytes(bytes), root);
}

static int expire_in(const struct driver_ctx *ctx, const char *root, struct err *e)
{
	char entry[DRIVER_PATH_SIZE + NAME_MAX + 2], trash[PATH_MAX];
	AUTO(closedir_local) DIR *dir = opendir(root);
	const struct dirent *d;

	if (dir == NULL)
		return ERR_OK;
	work_path(ctx, root, "expired", trash, sizeof trash);
	while ((d = readdir(dir)) != NULL) {
		snprintf(entry, sizeof entry, "%s/%s", root, d->d_name);
		if (is_own_entry(ctx, d->d_name))
			TRY(expire_entry(ctx, entry, trash, e));
	}
	return file_remove_some(trash, e);
}

int set_aside_expire(const struct driver_ctx *ctx, struct err *e)
{
	char root[DRIVER_PATH_SIZE];

	TRY(expire_in(ctx, set_aside_preferred_dir(ctx->inst, root), e));
	return expire_in(ctx, driver_path(ctx, "set-aside", root), e);
}
