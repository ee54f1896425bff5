#include "core/crypto/trust_files.h"

#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/config/replication_auth.h"
#include "core/crypto/pki.h"
#include "core/base/save.h"
#include "core/base/str.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MAX (64 * 1024)
#define SUFFIX   ".new"

static int open_dir(const struct config *c, int *ret_fd, struct err *e)
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof path, "%s/tls", c->state_dir);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? err_set(e, ERR_NOTFOUND, "directory %s does not exist", path)
		                       : err_sys(e, errno, "directory %s", path);
	*ret_fd = fd;
	return ERR_OK;
}

/* --- directories --- */

static int make_dir(const char *path, const struct passwd *owner, mode_t mode, struct err *e)
{
	int fd, rc = ERR_OK;

	if (mkdir(path, mode) != 0 && errno != EEXIST)
		return err_sys(e, errno, "could not create directory %s", path);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, errno, "directory %s", path);
	if ((owner != NULL && fchown(fd, owner->pw_uid, owner->pw_gid) != 0) || fchmod(fd, mode) != 0)
		rc = err_sys(e, errno, "could not set owner and mode of directory %s", path);
	close(fd);
	return rc;
}

int trust_files_make_dirs(const struct config *c, struct err *e)
{
	const struct passwd *owner = NULL;
	char path[PATH_MAX];
	int rc;

	if (geteuid() == 0 && c->user != NULL && (owner = getpwnam(c->user)) == NULL)
		return err_set(e, ERR_NOTFOUND, "user: the OS user \"%s\" does not exist: create it or specify another user",
		               c->user);
	rc = file_make_dirs(c->state_dir, 0755, e);
	snprintf(path, sizeof path, "%s/tls", c->state_dir);
	if (rc == ERR_OK)
		rc = make_dir(path, owner, 0700, e);
	snprintf(path, sizeof path, "%s/roster", c->state_dir);
	return rc == ERR_OK ? make_dir(path, owner, 0755, e) : rc;
}

static int is_entry(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* Makes ca.pem readable for all, and any other entry private. False: it has the wrong mode. */
static bool set_mode(int dir, const char *name)
{
	struct stat st;
	mode_t mode;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || S_ISLNK(st.st_mode))
		return true;
	mode = strcmp(name, TRUST_CA) == 0 ? 0644 : st.st_mode & 0700;
	return (st.st_mode & 0777) == mode || fchmodat(dir, name, mode, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Lets clients of any user reach ca.pem. The directory opens last, because a key that was copied here by hand may have relied
 * on its mode. */
static void publish_ca(int dir)
{
	struct dirent **entries = NULL;
	int count = scandirat(dir, ".", &entries, is_entry, NULL);
	bool is_ready = count >= 0;

	for (int i = 0; i < count; i++) {
		is_ready = set_mode(dir, entries[i]->d_name) && is_ready;
		free(entries[i]);
	}
	free(entries);
	if (!is_ready || fchmod(dir, 0711) != 0)
		log_warn("tls", "other users cannot read tls/" TRUST_CA ": give the directory and its files to the node's user");
}

/* --- writing --- */

/* NAME.new, complete on disk, with the owner of the directory: `mhad join` runs as root, the node does not. */
static int write_beside(int dir, const char *name, const char *text, struct err *e)
{
	char beside[64];
	struct stat st;
	int fd, saved = 0;

	snprintf(beside, sizeof beside, "%s" SUFFIX, name);
	(void)unlinkat(dir, beside, 0);
	fd = openat(dir, beside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return err_sys(e, errno, "cannot write tls/%s", beside);
	if (fstat(dir, &st) != 0 || (geteuid() == 0 && fchown(fd, st.st_uid, st.st_gid) != 0))
		saved = errno;
	if (saved == 0 && strcmp(name, TRUST_CA) == 0 && fchmod(fd, 0644) != 0)
		saved = errno;
	if (saved == 0)
		saved = save_write(fd, text, strlen(text));
	close(fd);
	if (saved == 0)
		return ERR_OK;
	(void)unlinkat(dir, beside, 0);
	return err_sys(e, saved, "cannot write tls/%s", beside);
}

static int take_place(int dir, const char *name, struct err *e)
{
	char beside[64];

	snprintf(beside, sizeof beside, "%s" SUFFIX, name);
	if (renameat(dir, beside, dir, name) != 0)
		return err_sys(e, errno, "cannot rename tls/%s", beside);
	return ERR_OK;
}

int trust_files_save(const struct config *c, const char *name, const char *text, struct err *e)
{
	int dir, rc = open_dir(c, &dir, e);

	if (rc != ERR_OK)
		return rc;
	rc = write_beside(dir, name, text, e);
	if (rc == ERR_OK)
		rc = take_place(dir, name, e);
	if (rc == ERR_OK && fsync(dir) != 0)
		rc = err_sys(e, errno, "cannot sync the directory tls");
	if (rc == ERR_OK && strcmp(name, TRUST_CA) == 0)
		publish_ca(dir);
	close(dir);
	return rc;
}

int trust_files_save_pair(const struct config *c, const struct trust_pair *p, struct err *e)
{
	struct buf chain = {0};
	int dir, rc = open_dir(c, &dir, e);

	if (rc != ERR_OK)
		return rc;
	buf_printf(&chain, "%s%s", p->cert, p->ca);
	rc = write_beside(dir, TRUST_KEY, p->key, e);
	if (rc == ERR_OK)
		rc = write_beside(dir, TRUST_CERT, chain.data, e);
	buf_done(&chain);
	/* The certificate last: while it is NAME.new, trust_files_repair can tell that it is the one for the key. */
	if (rc == ERR_OK)
		rc = take_place(dir, TRUST_KEY, e);
	if (rc == ERR_OK)
		rc = take_place(dir, TRUST_CERT, e);
	if (rc == ERR_OK && fsync(dir) != 0)
		rc = err_sys(e, errno, "cannot sync the directory tls");
	close(dir);
	return rc;
}

static int finish_certificate_change(const struct config *c, int dir, struct err *e)
{
	AUTO(free_local) char *ca = NULL, *cert = NULL;
	AUTO(mem_free_secret_local) char *key = NULL;

	TRY(trust_files_load(c, TRUST_CERT SUFFIX, &cert, e));
	TRY(trust_files_load(c, TRUST_KEY, &key, e));
	TRY(trust_files_load(c, TRUST_CA, &ca, e));
	TRY(pki_check(ca, cert, key, e));
	return take_place(dir, TRUST_CERT, e);
}

void trust_files_repair(const struct config *c)
{
	struct err e = ERR_INIT;
	AUTO(close_local) int dir = -1;

	if (open_dir(c, &dir, &e) != ERR_OK)
		return;
	if (finish_certificate_change(c, dir, &e) == ERR_OK)
		log_info("tls", "completed a certificate change that was interrupted by a crash");
	(void)unlinkat(dir, TRUST_CERT SUFFIX, 0);
	(void)unlinkat(dir, TRUST_KEY SUFFIX, 0);
	(void)unlinkat(dir, TRUST_CA SUFFIX, 0);
	if (faccessat(dir, TRUST_CA, F_OK, 0) == 0)
		publish_ca(dir);
}

/* --- for the database servers --- */

static bool has_server_cert(const struct config *c, const struct config_instance *inst)
{
	return config_needs_server_cert(inst) || replication_auth_is_possible(c, inst->engine);
}

bool trust_has_servers(const struct config *c)
{
	unsigned i;

	for (i = 0; i < c->instances_count; i++)
		if (has_server_cert(c, &c->instances[i]))
			return true;
	return false;
}

int trust_share_server(const struct config *c, const char *pem, struct err *e)
{
	char path[PATH_MAX];
	int rc = ERR_OK;
	unsigned i;

	for (i = 0; rc == ERR_OK && i < c->instances_count; i++) {
		snprintf(path, sizeof path, "%s/config/%s/" TRUST_SERVER, c->state_dir, c->instances[i].group);
		if (has_server_cert(c, &c->instances[i]))
			rc = save_file(path, pem, strlen(pem), 0640, e);
	}
	return rc;
}

/* --- reading --- */

static int read_open_file(int fd, char **ret)
{
	char *text = mem_alloc(FILE_MAX + 1);
	size_t len = 0;
	ssize_t n = 1;

	while (len < FILE_MAX && (n = read(fd, text + len, FILE_MAX - len)) != 0) {
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			break;
		len += (size_t)n;
	}
	if (n != 0) { /* an error, or more than there may be */
		n = n < 0 ? errno : EFBIG;
		free(text);
		return (int)n;
	}
	*ret = text;
	return 0;
}

static int load_at(int dir, const char *name, char **ret, struct err *e)
{
	int fd = openat(dir, name, O_RDONLY | O_CLOEXEC), saved;

	if (fd < 0)
		return errno == ENOENT ? err_set(e, ERR_NOTFOUND, "%s does not exist", name)
		                       : err_sys(e, errno, "cannot read %s", name);
	saved = read_open_file(fd, ret);
	close(fd);
	return saved == 0 ? ERR_OK : err_sys(e, saved, "cannot read %s", name);
}

int trust_files_load(const struct config *c, const char *name, char **ret, struct err *e)
{
	int dir, rc = open_dir(c, &dir, e);

	if (rc != ERR_OK)
		return rc;
	rc = load_at(dir, name, ret, e);
	close(dir);
	return rc;
}

int trust_read_file(const char *path, char **ret, struct err *e)
{
	return load_at(AT_FDCWD, path, ret, e);
}

bool trust_files_has(const struct config *c, const char *name)
{
	bool is_there;
	int dir, rc = open_dir(c, &dir, NULL);

	if (rc != ERR_OK)
		return rc != ERR_NOTFOUND;
	is_there = faccessat(dir, name, F_OK, 0) == 0 || errno != ENOENT;
	close(dir);
	return is_there;
}

void trust_files_remove(const struct config *c, const char *name)
{
	int dir;

	if (open_dir(c, &dir, NULL) != ERR_OK)
		return;
	(void)unlinkat(dir, name, 0);
	(void)fsync(dir);
	close(dir);
}
