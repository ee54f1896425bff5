/* The steps that a driver offers for backups. drivers/backup decides when they run, and owns the repository.
 *
 * A position is a text in the driver's own format that stands for everything written up to one point, across changes of
 * primary. It contains no semicolon. Steps may block: when a task is cancelled, the programs that they run are killed. */
#ifndef DRIVERS_COMMON_BACKUP_H
#define DRIVERS_COMMON_BACKUP_H

#include "core/base/file.h"
#include "core/base/str.h"
#include "drivers/common/crossing.h"
#include "drivers/common/driver.h"
#include "drivers/common/tar_stream.h"
#include "drivers/host/tree.h"

#include <jansson.h>
#include <limits.h>

#define BACKUP_MARK_SIZE  64
#define BACKUP_SETUP_SIZE 20
#define BACKUP_SQL_MS     20000

/* Files to store. */
struct backup_files {
	char dir[PATH_MAX];
	struct buf names;            /* entries of dir, each followed by a newline; empty: all */
	const char *const *excluded; /* patterns of names at any depth, NULL-terminated; may be NULL */
	bool may_vanish;             /* the server removes files meanwhile */
	const char *staged_prefix;   /* entries of dir with this prefix exist only to be stored; may be NULL */
	struct buf from, to;         /* the positions that logs span, or between which a base copy was taken */
	/* A hash of what a replay depends on but the logs omit, such as plugins; "": unknown. Logs need a base with the same.
	 */
	char setup[BACKUP_SETUP_SIZE];
	/* Logs: the position of the last change that cannot be replayed, if any, and the time just before the first one. */
	struct buf barrier;
	int64_t barrier_ms;
	int64_t idle_ms; /* logs with a setup: the time just before their first commit; 0: they have none */
	bool is_partial; /* last_logs: the server has later commits that could not be read */
	/* Base, if not 0: the only file is what this child process writes to the descriptor. */
	int stream_fd;
	pid_t stream_pid;
	const char *stream_name;
};

/* What a recovery has found, also if it fails. Zero-initialised. */
struct backup_outcome {
	int64_t commit_ms; /* the time of the last commit that was replayed; 0: none after the base copy. With
	                      BACKUP_BAD_REPLAY: up to when the logs are good */
	/* Set only if the backup is the cause of the failure, and not the host, a setting or the target. */
	enum { BACKUP_NO_FAULT, BACKUP_BAD_PAGES, BACKUP_BAD_REPLAY, BACKUP_MISSING_FILES } fault;
	char warning[1024]; /* for the user: what is turned off in a copy, and how to turn it on */
	json_t *settings;   /* after a success, returned: what a copy needs in its group's configuration; NULL: nothing */
};

/* Fetches the logs of a recovery, which may be far larger than the disk. */
struct backup_logs {
	/* Fetch the next file of a batch into backup_batch_dir, in the order of their names. The caller moves or removes it.
	 * ERR_NOTFOUND: the batch has no more. After that, or after a call for another batch, it begins again. Ascending
	 * batches are fastest. After any other error, outcome->fault is ignored. */
	int (*fetch)(struct backup_logs *self, size_t index, char ret_path[PATH_MAX], struct err *e);
	/* Make the next fetch begin with the first file of its batch. */
	void (*rewind)(struct backup_logs *self);
	const char **from; /* the position at which each batch begins */
};

/* A stopped server's data that a restore or an upgrade has replaced (ADR 0085). */
struct backup_kept {
	char dir[DRIVER_PATH_SIZE - 64];
	bool is_live; /* it is the instance's data directory, not a set-aside entry */
	/* Where its log ends: as in the instance's reports, and as a position. */
	uint32_t timeline;
	uint64_t position;
	struct buf end;
};

struct backup_recovery {
	const char *name;                /* one word that no concurrent recovery of this instance has */
	const char *work_dir;            /* for the driver's temporary files */
	char data_dir[PATH_MAX];         /* holds the base copy */
	const char *base_from, *base_to; /* its positions */
	int64_t base_ms;                 /* and when it ended */
	size_t batch_count;              /* of logs, see backup_batch_dir; they may overlap */
	struct backup_logs *logs;
	const char *end; /* the position at which the last batch ends */
	int64_t end_ms;  /* and when it was closed */
	/* The target. With neither of these it is `end`. */
	int64_t time_ms;
	const char *position;
	/* The batches' stamps show a step of the clock over time_ms, which the commits must explain. */
	struct crossing_doubt doubt;
	bool must_check; /* read every page of the recovered data */
	bool is_drill;   /* the result will not be installed */
	bool is_forced;  /* the operator accepts that a replayed statement gives other values */
	bool is_copy;    /* the source may still be running, so the result must start nothing that reaches outside */
	bool is_foreign; /* the backups belong to another cluster */
	struct backup_outcome *outcome;
	/* If set, there is neither a base nor batches. data_dir has a copy of this (set_aside_copy_data), whose own log leads
	 * to `end`. */
	const struct backup_kept *kept;
};

/* A base copy that is checked while it is read from the repository. */
struct backup_stream {
	struct tar_stream *files; /* what begin_base has named, in the order of the names */
	const char *from, *to;    /* the copy's positions */
	const char *work_dir;     /* for small files */
	bool has_bad_pages;       /* result */
};

struct backup_upgrade {
	char dir[PATH_MAX]; /* does not exist yet */
	unsigned major;
	uint64_t epoch; /* in which this instance is the primary */
	bool is_staged; /* this is not only a check: dir will be installed */
	/* Reports a phase, which is a constant. Fails once the work has to stop. */
	int (*progress)(const char *phase, uint64_t bytes, uint64_t total_bytes, struct err *e);
	/* Results. */
	uint64_t needed_bytes; /* on all file systems together */
	int64_t outage_ms;     /* an estimate; 0 on a replica */
	char warning[1024];    /* for the user: what the upgrade does not keep */
};

struct backup_steps {
	/* Whether everything up to `part` is in the past of `whole`. part may also be a position as a user types it. */
	bool (*contains)(const char *whole, const char *part);
	/* ERR_REFUSED names what keeps the running server from being backed up. May be NULL. */
	int (*admit)(struct driver_ctx *ctx, struct err *e);

	/* Keep the logs after `position` (NULL: those that are kept already, or else from now on), and report the space that
	 * this takes. */
	int (*hold_logs)(struct driver_ctx *ctx, const char *position, uint64_t *ret_bytes, struct err *e);
	int (*release_logs)(struct driver_ctx *ctx, struct err *e);
	/* Report the end of what the primary has durably written, without starting a new log. If nothing was committed since
	 * the call that reported `last` (may be NULL) and left `mark`, report `last` again. */
	int (*close_log)(struct driver_ctx *ctx, const char *last, char mark[BACKUP_MARK_SIZE], struct buf *ret_end,
	                 struct err *e);
	/* The unbroken series of logs that ends at files->to and reaches back to `after`, or as far as there are files. The
	 * last one may be open: a recovery ignores what follows files->to in it. after NULL: only the last one. */
	int (*list_logs)(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e);
	/* The same for a server that is stopped, damaged or a replica, up to its last commit. Sets files->to. */
	int (*last_logs)(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e);

	/* Name the files of a base copy. work_dir is empty, and may be used to stage them. */
	int (*begin_base)(struct driver_ctx *ctx, const char *work_dir, struct backup_files *ret, struct err *e);
	/* They are stored. What this writes to extra_dir is restored on top of them. Not called if begin_base has set
	 * files->to. */
	int (*end_base)(struct driver_ctx *ctx, const char *extra_dir, struct backup_files *files, struct err *e);

	/* Recover in a scratch server that no client can reach and that touches nothing of the instance. Succeeds only if the
	 * target was reached, and leaves a cleanly stopped database without replication state. Fails if `create`, or the
	 * settings that it will run under, would be refused. */
	int (*recover)(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e);
	/* For a node without space for `recover`. Succeeds only if all pages were checked, except for those that a recovery
	 * replaces. Fails with has_bad_pages if one is damaged, and without it if they cannot be checked. May be NULL. */
	int (*check_stream)(struct driver_ctx *ctx, struct backup_stream *s, struct err *e);
	/* The version that the instance's data needs, as a number of the driver's choice; 0: unknown. May be NULL. */
	unsigned (*data_version)(struct driver_ctx *ctx);
	/* Fails if a program is missing that `recover` needs for data of this version, or with 0 for the instance's own. Must
	 * be quick, and work without a server or data. May be NULL. */
	int (*check_programs)(struct driver_ctx *ctx, unsigned version, struct err *e);
	/* This host is a clone (`mhad readdress --clone`). Durably turn off what would act as the original, as for is_copy, and
	 * report that with driver_note. The server is stopped, may have any role, and may have no data. Repeated before each
	 * start until one has succeeded. May be NULL. */
	int (*isolate_clone)(struct driver_ctx *ctx, struct err *e);
	/* Call snapshot_add for all files outside the data directory that set_aside, install of this copy, or its server would
	 * create, replace or remove. None of them may write to an old file in place. */
	int (*list_places)(struct driver_ctx *ctx, const char *copy, struct buf *places, struct err *e);
	/* Set the stopped server's data aside. With order NULL, only check that there is space for that. */
	int (*set_aside)(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
	/* Find the end of k->dir's log, without changing any file. */
	int (*read_kept)(struct driver_ctx *ctx, struct backup_kept *k, struct err *e);
	const char *const *linked_dirs; /* the links in a data directory that a copy must follow (struct tree); may be NULL */
	const char *table_files;        /* an extended fnmatch pattern of their names, by which the database is measured */
	const char *linked_files;       /* a pattern of the paths that linked_dirs also lead to; may be NULL */
	/* Visit the server's logs in other directories, to which no link leads. May be NULL. */
	int (*visit_outside)(const struct driver_ctx *ctx, const struct tree_visitor *v, struct err *e);
	/* Replace the data by the recovered copy at <data_dir>/SWAP_NEW, ready for `create`. */
	int (*install)(struct driver_ctx *ctx, const char *copy, struct err *e);

	/* Major upgrades (ADR 0071); all NULL if there are none. Create an empty database of the new version, and check that
	 * the running server's data and settings would work with it. */
	int (*prepare_upgrade)(struct driver_ctx *ctx, struct backup_upgrade *u, struct err *e);
	/* If the staged copy is such a database, fill it from the stopped server's data, which is only read. */
	int (*finish_upgrade)(struct driver_ctx *ctx, const char *copy, uint64_t epoch, struct err *e);
	/* Gather the planner's statistics on the running primary. */
	int (*analyze)(struct driver_ctx *ctx, struct err *e);
};

/* dir/name, or "" if that is too long. Returns buf. */
char *backup_path(const char *dir, const char *name, char buf[PATH_MAX]);

/* The directory with the files of one batch of logs, oldest first. Returns buf. */
char *backup_batch_dir(const struct backup_recovery *r, size_t index, char buf[PATH_MAX]);

/* Fetch a whole batch into that directory, which the caller removes. */
[[nodiscard]] int backup_fetch_batch(const struct backup_recovery *r, size_t index, char ret_dir[PATH_MAX], struct err *e);

/* For file_each_entry: moves the entry into dir. */
int backup_move_entry(const char *path, const char *name, const void *dir, struct err *e);

/* Call fn for each path below dir that matches the glob pattern, which may have braces. */
[[nodiscard]] int backup_each_match(const char *dir, const char *pattern, file_entry_fn *fn, const void *arg, struct err *e);
/* For these two functions: remove the file or directory; fail if it is a symbolic link. */
file_entry_fn backup_remove_entry, backup_refuse_link;

/* Append to outcome->warning. */
void backup_warn(struct backup_outcome *outcome, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The error for a scratch server that has exited, with the cause from its log. */
int backup_explain_exit(const char *log_path, struct err *e);

/* The size of a batch of logs. A missing file counts as empty. */
int64_t backup_files_bytes(const struct backup_files *files);

/* Remove the staged files. backup_files_done does so too. */
void backup_files_unstage(const struct backup_files *files);
void backup_files_done(struct backup_files *files);

#endif
