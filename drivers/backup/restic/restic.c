#include "drivers/backup/restic/restic.h"

#include "core/base/clock.h"
#include "core/base/locate.h"
#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/backup/contents/manifest.h"
#include "drivers/host/file.h"

#include <assert.h>
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#define ARGS_MAX        64
#define ARGUMENT_BYTES  (128 << 10) /* the kernel's limit for one argument */
#define ID_CHARS        64
#define EXIT_INCOMPLETE 3 /* some files could not be read */
#define LOCK_WAIT_MS    8000
#define LOCK_POLL_US    500000
#define SSH_PREFIX      "subprocess ssh: "

/* restic 0.18 retries a request for 15 minutes, and announces each pause. The pauses grow, so their length tells how long one
 * request has been failing. */
#define RETRY_MARK    " returned error, retrying after "
#define PAUSE_S       5
#define LONG_PAUSE_S  30 /* more than the last pause of restic 0.14 */
#define LONG_AFTER_MS 60000

struct retries {
	int64_t patient_ms; /* from then on, LONG_PAUSE_S applies */
	size_t scanned;     /* bytes of the output */
	char cause[400];    /* the line that made us give up */
};

static bool is_set(const char *text)
{
	return text != NULL && text[0] != '\0';
}

static int find_program(struct restic *r, struct err *e)
{
	/* The self-contained archive's comes first, because the host's may be too old. */
	static const char *const dirs[] = {"/opt/mha4rdb/bin", "/usr/local/bin", "/usr/bin", nullptr};

	if (locate_in(dirs, "restic", r->program))
		return ERR_OK;
	return err_set(e, ERR_NOTFOUND,
	               "backups need restic, which is not in /usr/bin or /usr/local/bin: install restic 0.14 or later");
}

/* ssh rejects a key without a final newline or with carriage returns. */
static int write_secret(const char *secret, const char *name, const char *dir, char path[PATH_MAX], struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	for (const char *at = secret; *at != '\0'; at++)
		if (*at != '\r')
			buf_add(&text, at, 1);
	buf_puts(&text, "\n");
	return file_write(backup_path(dir, name, path), text.data, text.len, e);
}

/* address: "USER@HOST:PATH" or "//USER@HOST:PORT/PATH". restic 0.14 can only replace the whole ssh command. */
static int set_ssh(struct restic *r, const struct backup_repo *repo, const char *address, const char *dir, struct err *e)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@.-_:[]";
	size_t len = strcspn(address, ":");
	char path[PATH_MAX];

	if (strncmp(address, "//", 2) == 0) {
		address += 2;
		len = strcspn(address, "/");
	}
	if (len == 0 || strspn(address, allowed) < len || address[0] == '-')
		return err_set(e, ERR_INVAL, "invalid SFTP address: use sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH");
	buf_puts(&r->ssh_option, "--option=sftp.command=ssh -oBatchMode=yes -oConnectTimeout=10 -oServerAliveInterval=10");
	buf_puts(&r->ssh_option, " -oLogLevel=ERROR"); /* hides a login banner */
	if (is_set(repo->ssh_key)) {
		TRY(write_secret(repo->ssh_key, "ssh_key", dir, path, e));
		buf_printf(&r->ssh_option, " -oIdentitiesOnly=yes -i '%s'", path);
	}
	if (is_set(repo->known_hosts)) {
		TRY(write_secret(repo->known_hosts, "known_hosts", dir, path, e));
		buf_printf(&r->ssh_option, " -oStrictHostKeyChecking=yes '-oUserKnownHostsFile=%s'", path);
	}
	buf_printf(&r->ssh_option, " -s ssh://%.*s sftp", (int)len, address);
	return ERR_OK;
}

/* The order comes from the store, which must not be able to name a program: so no rclone, and no arbitrary variables. */
static int set_environment(const struct backup_repo *repo, const char *private_dir, const char *cache_dir, struct err *e)
{
	const struct {
		const char *name, *value;
	} passed[] = {
	        {"RESTIC_PASSWORD", repo->password},
	        {"AWS_ACCESS_KEY_ID", repo->aws.key_id},
	        {"AWS_SECRET_ACCESS_KEY", repo->aws.secret_key},
	        {"AWS_SESSION_TOKEN", repo->aws.session_token},
	        {"AWS_DEFAULT_REGION", repo->aws.region},
	};
	const char *address = repo->address;

	if (address[0] != '/' && strncmp(address, "sftp:", 5) != 0 && strncmp(address, "s3:", 3) != 0)
		return err_set(e, ERR_INVAL, "a repository must be an absolute path, or begin with sftp: or s3:");
	for (size_t i = 0; i < countof(passed); i++)
		if (setenv(passed[i].name, is_set(passed[i].value) ? passed[i].value : "", 1) != 0)
			return err_sys(e, errno, "environment");
	if (unsetenv("RESTIC_REPOSITORY") != 0 || setenv("RESTIC_CACHE_DIR", cache_dir, 1) != 0 ||
	    setenv("TMPDIR", private_dir, 1) != 0 || unsetenv("RESTIC_REPOSITORY_FILE") != 0 ||
	    unsetenv("RESTIC_PASSWORD_FILE") != 0 || unsetenv("RESTIC_PASSWORD_COMMAND") != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

/* RESTIC_OWN_ZONE in the format of RFC 8536: one type of local time, 60 s east, and four bytes for its name. */
static int set_zone(struct restic *r, struct err *e)
{
	static const char zone[54] = {'T', 'Z', 'i', 'f', [39] = 1, [43] = 4, [47] = 60, [50] = 'M', 'H', 'A'};
	static int fd = -1; /* in memory, so that it needs no space on a disk */

	if (fd < 0)
		fd = memfd_create("zone", MFD_CLOEXEC);
	if (fd < 0 || pwrite(fd, zone, sizeof zone, 0) != (ssize_t)sizeof zone)
		return err_sys(e, errno, "could not create restic's time zone");
	buf_printf(&r->zone_variable, "TZ=/proc/%d/fd/%d", (int)getpid(), fd);
	return ERR_OK;
}

int restic_init(struct restic *r, const struct backup_repo *repo, const char *suffix, const char *private_dir,
                const char *cache_dir, struct err *e)
{
	const char *address = repo != NULL ? repo->address : NULL;
	char path[PATH_MAX];

	if (address == NULL)
		return err_set(e, ERR_INVAL, "the backup request names no repository");
	TRY(find_program(r, e));
	TRY(set_environment(repo, private_dir, cache_dir, e));
	TRY(set_zone(r, e));
	buf_printf(&r->repo_option, "--repo=%s%s", address, suffix);
	if (strncmp(address, "sftp:", 5) == 0)
		return set_ssh(r, repo, address + 5, private_dir, e);
	if (is_set(repo->ca)) {
		TRY(write_secret(repo->ca, "ca", private_dir, path, e));
		buf_printf(&r->ca_option, "--cacert=%s", path);
	}
	return ERR_OK;
}

void restic_done(struct restic *r)
{
	buf_done(&r->repo_option);
	buf_done(&r->ssh_option);
	buf_done(&r->ca_option);
	buf_done(&r->zone_variable);
}

const char *restic_directory(const struct restic *r)
{
	const char *address = r->repo_option.data + strlen("--repo=");

	return address[0] == '/' ? address : NULL;
}

bool restic_has_bases(const struct restic *r)
{
	const char *last = strrchr(r->repo_option.data, '/');

	return last != NULL && strcmp(last, RESTIC_BASES_SUFFIX) == 0;
}

/* restic 0.14 has one exit status for all failures, so only its words tell them apart. */
static enum restic_outcome classify(const char *text)
{
	static const struct {
		const char *words;
		enum restic_outcome outcome;
	} causes[] = {
	        {"repository is already locked", RESTIC_LOCKED},
	        {"wrong password or no key found", RESTIC_WRONG_PASSWORD},
	        {"permission denied", RESTIC_DENIED},
	        {"no such file or directory", RESTIC_NO_FILE},
	        {"file does not exist", RESTIC_NO_FILE},
	        {"key does not exist", RESTIC_NO_FILE},
	        {"not found in repository", RESTIC_LOST},
	        {"ciphertext verification failed", RESTIC_LOST},
	};

	for (size_t i = 0; i < countof(causes); i++) {
		if (strstr(text, causes[i].words) == NULL)
			continue;
		if (causes[i].outcome == RESTIC_NO_FILE && strstr(text, "unable to open config file") != NULL)
			return RESTIC_NO_REPOSITORY;
		return causes[i].outcome;
	}
	return RESTIC_FAILED;
}

/* A line is "REQUEST returned error, retrying after 720ms: CAUSE", or has "5.2s" or "1m3s". */
static bool should_give_up(void *arg, const struct buf *out)
{
	struct retries *r = arg;
	int limit_s = clock_now_ms() >= r->patient_ms ? LONG_PAUSE_S : PAUSE_S;
	const char *end;

	while ((end = strchr(out->data + r->scanned, '\n')) != NULL) {
		const char *line = out->data + r->scanned;
		const char *mark = memmem(line, (size_t)(end - line), RETRY_MARK, strlen(RETRY_MARK));
		double pause;
		char *unit;

		r->scanned = (size_t)(end + 1 - out->data);
		if (mark == NULL)
			continue;
		pause = strtod(mark + strlen(RETRY_MARK), &unit);
		if ((unit[0] == 's' && pause >= limit_s) || (unit[0] == 'm' && unit[1] != 's')) {
			unit += strcspn(unit, ":\n");
			snprintf(r->cause, sizeof r->cause, "%.*s%.*s", (int)(mark - line), line, (int)(end - unit), unit);
			return true;
		}
	}
	return false;
}

/* Moves the lines that restic has passed on from ssh to ret. The server's login scripts may print anything there. */
static void split_off_ssh(struct buf *out, struct buf *ret)
{
	size_t kept = 0, len;

	for (size_t at = 0; at < out->len; at += len) {
		const char *line = out->data + at;

		len = MIN(strcspn(line, "\n") + 1, out->len - at);
		if (strncmp(line, SSH_PREFIX, strlen(SSH_PREFIX)) == 0) {
			buf_add(ret, line, len);
		} else {
			memmove(out->data + kept, line, len);
			kept += len;
		}
	}
	out->len = kept;
	out->data[kept] = '\0';
}

/* ssh's lines stay only if the login has failed, because they then have the cause. */
static enum restic_outcome read_outcome(bool has_succeeded, struct buf *out)
{
	enum restic_outcome outcome = RESTIC_OK;
	AUTO(buf_done) struct buf ssh = {};

	split_off_ssh(out, &ssh);
	if (!has_succeeded)
		outcome = classify(out->data);
	if (outcome == RESTIC_FAILED && ssh.len > 0 && strstr(out->data, "sftp session") != NULL) {
		buf_add(&ssh, out->data, out->len);
		buf_clear(out);
		buf_add(out, ssh.data, ssh.len);
	}
	return outcome;
}

/* A long run is worth waiting for, and a repair continues after a file that it cannot read. A check would retry every lost file
 * in turn, although the first one is its answer. */
static enum restic_outcome run_once(struct tool t, const char *command, struct buf *out, struct err *e)
{
	struct retries retries = {.patient_ms = clock_now_ms() + LONG_AFTER_MS};
	int rc;

	if (strcmp(command, "check") == 0)
		retries.patient_ms = INT64_MAX;
	if (strcmp(command, "rebuild-index") == 0 || strcmp(command, "repair") == 0)
		retries.patient_ms = 0;
	t.should_interrupt = should_give_up;
	t.arg = &retries;
	buf_clear(out);
	buf_puts(out, "");
	rc = tool_run(&t, out, e);
	if (retries.cause[0] == '\0')
		return read_outcome(rc == ERR_OK, out);
	if (t.ret_status != NULL)
		*t.ret_status = -1;
	buf_clear(out);
	buf_puts(out, retries.cause);
	return classify(out->data);
}

/* The cause is in restic's first lines. */
static void explain(const char *command, enum restic_outcome outcome, const struct buf *out, struct err *e)
{
	if (out->len > 0)
		err_set(e, ERR_IO, "restic %s: %.*s", command, (int)str_border(out->data, strnlen(out->data, 300)), out->data);
	for (char *at = e->text; (at = strchr(at, '\n')) != NULL;)
		*at = ' ';
	e->code = outcome == RESTIC_WRONG_PASSWORD ? ERR_INVAL : ERR_IO;
}

static enum restic_outcome run_in(const struct restic *r, const char *dir, const char *const *args, const char *input,
                                  struct buf *out, int *ret_status, struct err *e)
{
	const char *head[] = {"/usr/bin/env",
	                      "-C",
	                      dir,
	                      r->zone_variable.data,
	                      "nice",
	                      r->program,
	                      "--quiet",
	                      r->repo_option.data,
	                      r->ssh_option.data,
	                      r->ca_option.data,
	                      r->is_uncached ? "--no-cache" : NULL};
	struct tool t = {.input = input,
	                 .limit_ms = DRIVER_COPY_MS,
	                 .name = "restic",
	                 .output_max = SIZE_MAX,
	                 .stdin_fd = r->stream_fd,
	                 .stdout_fd = r->dump_fd,
	                 .is_stdout_dropped = r->dump_fd == 0 && str_is_one_of(args[0], "dump|ls"),
	                 .ret_status = ret_status};
	int64_t until_ms = clock_now_ms() + LOCK_WAIT_MS;
	size_t count = 0, used = 0;
	enum restic_outcome outcome;

	while (args[count] != NULL)
		count++;
	AUTO(free_local) const char **argv = (const char **)mem_alloc(sizeof head + (count + 1) * sizeof *argv);
	for (size_t i = 0; i < countof(head); i++)
		if (head[i] != NULL)
			argv[used++] = head[i];
	for (size_t i = 0; i < count; i++)
		argv[used++] = args[i];
	t.argv = argv;
	outcome = run_once(t, args[0], out, e);
	/* Another node may be checking its access. restic 0.14 has no --retry-lock. */
	while (outcome == RESTIC_LOCKED && clock_now_ms() < until_ms) {
		usleep(LOCK_POLL_US);
		outcome = run_once(t, args[0], out, e);
	}
	if (outcome != RESTIC_OK)
		explain(args[0], outcome, out, e);
	return outcome;
}

int restic_run(const struct restic *r, const char *const *args, struct buf *out, struct err *e)
{
	return restic_try(r, args, NULL, out, e) == RESTIC_OK ? ERR_OK : (int)e->code;
}

enum restic_outcome restic_try(const struct restic *r, const char *const *args, const char *input, struct buf *out,
                               struct err *e)
{
	AUTO(buf_done) struct buf own = {};

	return run_in(r, "/", args, input, out != NULL ? out : &own, NULL, e);
}

static bool has_vanished(const struct backup_files *files, const char *item)
{
	char path[PATH_MAX];

	if (item[0] != '/')
		item = backup_path(files->dir, item, path);
	return save_is_absent(item);
}

static int read_messages(const struct backup_files *files, char *lines, struct restic_stored *ret, struct err *e)
{
	bool has_summary = false;
	const char *line;

	while ((line = strsep(&lines, "\n")) != NULL) {
		json_auto_t *m = json_loads(line + strcspn(line, "{"), 0, NULL);
		const char *type = object_text(m, "message_type"), *item = object_text(m, "item");

		if (strcmp(type, "error") == 0 && !(files->may_vanish && has_vanished(files, item)))
			return err_set(e, ERR_IO, "restic could not read \"%s\": check its permissions and its disk", item);
		if (strcmp(type, "summary") == 0) {
			ret->bytes = object_number(m, "total_bytes_processed");
			ret->added_bytes =
			        object_number(m, json_object_get(m, "data_added_packed") ? "data_added_packed" : "data_added");
			STR_COPY(ret->id, object_text(m, "snapshot_id"));
			has_summary = ret->id[0] != '\0';
		}
	}
	if (!has_summary)
		return err_set(e, ERR_PROTOCOL, "restic did not confirm the snapshot");
	return ERR_OK;
}

/* Each tag is an argument of its own, because GTID positions grow. */
static int add_tags(char *tags, const char *args[ARGS_MAX], size_t *count, struct err *e)
{
	const char *tag;

	while ((tag = strsep(&tags, ",")) != NULL) {
		if (strlen(tag) >= ARGUMENT_BYTES)
			return err_set(e, ERR_REFUSED,
			               "the server's position has %zu bytes, but a repository can store only %d", strlen(tag),
			               ARGUMENT_BYTES);
		assert(*count + 2 < ARGS_MAX);
		args[(*count)++] = "--tag";
		args[(*count)++] = tag;
	}
	return ERR_OK;
}

/* With --force restic neither lists the snapshots nor trusts modification times. */
int restic_store(const struct restic *r, const struct backup_files *files, const char *tags, struct restic_stored *ret,
                 struct err *e)
{
	const char *args[ARGS_MAX] = {"backup", "--json", "--force", "."};
	struct restic fed = *r;
	AUTO(free_local) char *own_tags = mem_strdup(tags);
	AUTO(buf_done) struct buf out = {};
	size_t count = 4;
	int status = 0;

	fed.stream_fd = files->stream_fd;
	if (files->stream_fd != 0) {
		args[count - 1] = "--stdin";
		args[count++] = "--stdin-filename";
		args[count++] = files->stream_name;
	} else if (files->names.len > 0) {
		args[count - 1] = "--files-from-verbatim=-";
	}
	for (const char *const *pattern = files->excluded; pattern != NULL && *pattern != NULL; pattern++) {
		assert(count + 2 < ARGS_MAX);
		args[count++] = "--exclude";
		args[count++] = *pattern;
	}
	TRY(add_tags(own_tags, args, &count, e));

	enum restic_outcome outcome = run_in(&fed, files->dir, args, files->names.data, &out, &status, e);
	if (outcome != RESTIC_OK && !(WIFEXITED(status) && WEXITSTATUS(status) == EXIT_INCOMPLETE))
		return ERR_IO;
	return read_messages(files, out.data, ret, e);
}

int restic_sum_snapshots(const struct restic *r, int64_t *ret, struct err *e)
{
	const char *args[] = {"list", "--no-lock", "snapshots", NULL}, *line;
	AUTO(buf_done) struct buf out = {};

	*ret = 0;
	TRY(restic_run(r, args, &out, e));
	for (char *rest = out.data; (line = strsep(&rest, "\n")) != NULL;)
		if (strspn(line, "0123456789abcdef") == ID_CHARS)
			*ret += manifest_id_number(line);
	return ERR_OK;
}

int restic_fetch(const struct restic *r, const char *id, const char *dir, struct err *e)
{
	const char *args[] = {"restore", "--no-lock", "--target", dir, id, NULL};

	TRY(file_make_dirs(dir, 0700, e));
	if (restic_run(r, args, NULL, e) != ERR_OK)
		return err_wrap(e, "snapshot %.8s is damaged or unreachable", id);
	return ERR_OK;
}

int restic_dump(const struct restic *r, const char *id, int fd, struct err *e)
{
	const char *args[] = {"dump", "--no-lock", id, "/", NULL};
	struct restic piped = *r;

	piped.dump_fd = fd;
	return restic_run(&piped, args, NULL, e);
}
