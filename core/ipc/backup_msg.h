/* The messages between the controller and the backup workers (drivers/backup/serve.h).
 *
 * A struct that its user fills in may borrow whatever it points to. One that comes from X_set() or X_read() is on the heap and
 * owns all of that; its pointers are changed with the _set functions. A NULL pointer is a missing key. */
#ifndef IPC_BACKUP_MSG_H
#define IPC_BACKUP_MSG_H

#include "core/base/err.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#define BACKUP_NAME_SIZE   64
#define BACKUP_ID_SIZE     65 /* of a snapshot */
#define BACKUP_TICKET_SIZE 40
#define BACKUP_SETUP_SIZE  20
#define BACKUP_MARK_SIZE   64
#define BACKUP_POINT_SIZE  17 /* of a restore point's id */

enum backup_op {
	BACKUP_OP_NONE,
	BACKUP_OP_INIT,  /* create the repository, or take it over */
	BACKUP_OP_CHECK, /* whether this node sees what INIT wrote */
	BACKUP_OP_LIST,
	BACKUP_OP_ACCESS, /* whether this node could back up and restore */
	BACKUP_OP_EXPIRE,
	BACKUP_OP_DRILL,
	/* Only for the store. */
	BACKUP_OP_PUT,
	BACKUP_OP_GET,
	BACKUP_OP_OWNERS,
	BACKUP_OP_REKEY,
	/* Only for a group. */
	BACKUP_OP_LOGS, /* a round of shipping */
	BACKUP_OP_HOLD, /* keep the logs that have not been shipped */
	BACKUP_OP_BASE,
	BACKUP_OP_RESTORE,
	BACKUP_OP_DISCARD,
	BACKUP_OP_UPGRADE,
	BACKUP_OP_ANALYZE,
	BACKUP_OP_FIND_KEPT, /* data that a restore or an upgrade has replaced */
	BACKUP_OP_RESTORE_KEPT,
	BACKUP_OP_COUNT
};

/* As they are sent and stored; NULL-terminated. */
extern const char *const backup_op_names[];

/* How far an expiry looks for damage (ADR 0082). */
enum backup_audit {
	BACKUP_AUDIT_OWN,    /* audit the repository that is pruned */
	BACKUP_AUDIT_NONE,   /* for a routine round of shipping */
	BACKUP_AUDIT_REPAIR, /* before a backup: repair the index if necessary, but read no backups */
	BACKUP_AUDIT_ALL     /* EXPIRE: also audit a group's logs. No round may have an expiry meanwhile */
};

/* The state to restore: a time, a backup, a position, is_undo or is_final. With none of them it is the latest state. */
struct backup_target {
	bool has_time;
	int64_t time_ms;
	const char *backup, *position;
	bool is_undo;  /* only from a user; the controller resolves it */
	bool is_final; /* the very end of `history` */
	bool has_history;
	int64_t history;
	const char *base; /* the backup to start from */
};

/* The last stored batch of logs, so that a routine round of shipping need not read the manifests. */
struct backup_cursor {
	int64_t history, term, serial;
	int64_t id_sum; /* of the repository's snapshots */
	const char *position;
	char mark[BACKUP_MARK_SIZE];
	const char *anchor;            /* the position at which the next merged batch begins */
	int64_t batches, bytes;        /* since the anchor */
	char setup[BACKUP_SETUP_SIZE]; /* of the last batch */
	int64_t at_ms, boot_ms;        /* the last round's reading of the clock (drivers/backup/contents/manifest.h) */
};

/* One base backup in a summary. */
struct backup_entry {
	char name[BACKUP_NAME_SIZE];
	int64_t at_ms, history, bytes, added_bytes;
	unsigned version; /* of its data; 0: unknown */
	bool is_checked, is_abandoned, is_weekly, is_monthly;
	char fault[96]; /* why it is refuted */
};

/* A restore point (ADR 0131). Each attempt to create one has another id. */
struct backup_point {
	char name[BACKUP_NAME_SIZE];
	char id[BACKUP_POINT_SIZE]; /* "": there is none */
};

/* A base backup that is kept for a restore point, whether or not it is usable. */
struct backup_pin {
	struct backup_point point;
	char backup[BACKUP_NAME_SIZE];
	int64_t at_ms;
	json_t *groups; /* the store's: {GROUP: BACKUP} of the point's other parts */
};

/* A node cannot restore the base backups of this version that have at least this size. */
struct backup_lack {
	unsigned version;
	int64_t bytes;
	char reason[320];
};

struct backup_range {
	int64_t history, from_ms, to_ms;
	int64_t salvaged_ms; /* its later logs were read without a primary, which may have had more; 0: none were */
};

/* What can be restored from a repository. The lists begin with the oldest. */
struct backup_summary {
	struct backup_entry *backups, *refuted;
	struct backup_range *ranges;
	struct backup_pin *pins;
	size_t backup_count, refuted_count, range_count, pin_count;
	bool needs_base, is_damaged;
	struct backup_cursor *cursor; /* only from a round of shipping */
};

/* A base backup whose files are stored. A round of shipping completes it with a manifest. */
struct backup_base {
	char name[BACKUP_NAME_SIZE];
	const char *data, *extra; /* snapshots */
	const char *from, *to;    /* positions */
	int64_t term, history, at_ms, bytes, added_bytes;
	char setup[BACKUP_SETUP_SIZE];
};

/* For how many past weeks and months one backup is kept. Days are local, and count from 1 January 1970. */
struct backup_long_term {
	bool is_set; /* else the repository's own numbers apply, as after a rebuild from a backup that is older than the setting
	              */
	int64_t weeks, months;
	int64_t day, trusted_day; /* today by the controller's clock, and by its calendar */
};

struct backup_aws {
	const char *key_id, *secret_key, *session_token, *region;
};

struct backup_repo {
	const char *address, *password;
	const char *ssh_key, *known_hosts, *ca;
	struct backup_aws aws;
};

struct backup_order {
	enum backup_op op;
	struct backup_repo *repo;
	char cluster[BACKUP_NAME_SIZE];
	char token[BACKUP_TICKET_SIZE]; /* of `backup init` */
	int64_t history, epoch;         /* of a group */
	const char *work_dir;           /* for the store */
	struct backup_long_term long_term;
	struct backup_point point; /* LOGS with `base`, PUT: keep the backup for it. GET: fetch the backup of its name */

	/* For orders that write. */
	char ticket[BACKUP_TICKET_SIZE];
	char (*tickets)[BACKUP_TICKET_SIZE]; /* those that this copy of the cluster may have stored */
	size_t ticket_count;
	bool may_unlock;    /* all abandoned workers have exited */
	bool may_take_over; /* INIT */
	/* About a prune that may resume after it has lost its lock (core/jobs/data/repo_doubt.h). */
	bool must_announce; /* leave such a lock, and fail with may_resume */
	bool is_in_doubt;   /* keep on the host what is stored, and store again what was lost */
	bool must_keep_all; /* remove nothing from the repository */

	/* LOGS, HOLD */
	struct backup_summary *summary; /* of the previous round */
	struct backup_base *base;       /* to be completed */
	const char *origin;             /* backup_target_format() of the restore that began this history */
	bool is_requested;
	bool skips_idle; /* although it is requested, logs without a commit are not shipped */
	bool may_rest;   /* an idle group need not ask the repository */
	bool is_stopped; /* read the logs without asking the server */
	bool is_salvage; /* the group has no primary, and this node may have more logs than the repository */
	bool is_release; /* HOLD: stop keeping logs */

	/* LOGS, EXPIRE */
	bool has_expiry; /* keep_ms is set */
	int64_t keep_ms;
	enum backup_audit audit;
	int64_t now_ms;             /* the controller's calendar; 0: the worker's clock */
	bool is_spoiling;           /* damage in the repository has spoilt a new backup */
	const char *deleted_points; /* their ids, each followed by a space */

	/* DRILL, RESTORE, UPGRADE */
	struct backup_target *target;
	struct backup_cursor *cursor; /* from which the replaced data's logs are kept for an undo */
	uint64_t copy_id;
	bool is_forced;   /* the operator accepts that a replayed statement gives other values */
	bool is_copy;     /* the source may still be running */
	bool is_repo_off; /* this cluster does not write to the repository */
	unsigned major;
	char node[BACKUP_NAME_SIZE]; /* UPGRADE: the one that stages the new database */

	/* FIND_KEPT and RESTORE_KEPT, with cursor and copy_id: the replaced data's history and last epoch */
	uint64_t kept_history, kept_epoch;

	/* PUT, GET, and the store's DRILL */
	const char *dir, *file;
	int64_t at_ms; /* PUT: the time of the dump; 0: now */
	bool is_pinned;
	int64_t time_ms;  /* GET; 0: none */
	const char *name; /* of a backup; also for ACCESS and OWNERS */

	char seen[BACKUP_ID_SIZE]; /* ACCESS: from an earlier answer */
	bool may_be_locked;        /* ACCESS: base backups are failing, perhaps at a lock that this node has left */

	/* OWNERS, REKEY (drivers/backup/keys.h) */
	json_t *groups;             /* also for PUT, as in struct backup_pin */
	struct backup_repo *others; /* only their passwords are used */
	size_t other_count;
	bool must_remove, is_required;
};

/* A worker reports its progress until it sends one answer with is_done. */
struct backup_answer {
	char phase[24];
	int64_t bytes, total_bytes;
	bool has_activity; /* false in the final answer */
	int64_t activity;  /* grows while the worker makes progress */

	bool is_done;
	enum err_code code;
	char error[512]; /* "" after a success. The other members may be set in both cases */
	char warning[1024];
	bool has_no_space, has_no_programs;
	bool is_damaged;   /* files in the repository could not be read */
	bool is_recorded;  /* a finding was stored, so the summary is outdated */
	bool is_audit_due; /* damage remains to be examined */
	bool has_unlocked; /* it has removed an exclusive lock */
	bool may_resume;   /* it has removed or announced one whose process may be on a paused host */
	int64_t intact_ms; /* with may_resume: the time of the newest logs or backup; 0: unknown */
	bool is_partial;   /* LOGS: the server has later commits that could not be read */
	bool is_writing;   /* ACCESS: another worker of this node may be changing the repository */
	char found[512];   /* the damage for which the index was rebuilt */

	struct backup_summary *summary;
	char ticket[BACKUP_TICKET_SIZE]; /* of the newest manifest */
	bool has_expired;                /* LOGS: the expiry has run */
	char expiry_error[512];

	char name[BACKUP_NAME_SIZE]; /* of the backup that BASE or PUT stored, or that was fetched of the store */
	int64_t at_ms;               /* of the fetched one */
	struct backup_base *base;

	/* FIND_KEPT, RESTORE_KEPT */
	uint32_t kept_timeline;
	uint64_t kept_position; /* 0: the node has no such data */
	bool has_shipped_logs;  /* it reaches the order's cursor */

	/* A group's DRILL and RESTORE */
	char backup[BACKUP_NAME_SIZE];
	int64_t commit_ms, reached_ms;
	struct backup_target *origin; /* the latest state is the result of a restore to this target */
	json_t *settings;             /* {NAME: VALUE} that a copy needs in its group's configuration */

	int64_t outage_ms, needed_bytes; /* UPGRADE: estimates */
	char seen[BACKUP_ID_SIZE];       /* ACCESS */
	struct backup_lack *lacks;       /* ACCESS: for the backups in the order's summary; one for each version at most */
	size_t lack_count;
	json_t *groups; /* OWNERS; GET of a restore point: as in struct backup_pin */
};

/* Replace *p by a deep copy of value, which may be part of it. Both may be NULL, so X_set(&p, NULL) frees. */
void backup_text_set(const char **p, const char *value);
void backup_target_set(struct backup_target **p, const struct backup_target *value);
void backup_cursor_set(struct backup_cursor **p, const struct backup_cursor *value);
void backup_summary_set(struct backup_summary **p, const struct backup_summary *value);
void backup_base_set(struct backup_base **p, const struct backup_base *value);
void backup_repo_set(struct backup_repo **p, const struct backup_repo *value);
void backup_order_set(struct backup_order **p, const struct backup_order *value);
void backup_answer_set(struct backup_answer **p, const struct backup_answer *value);

/* NULL for NULL. Returned: json_decref. The API shows targets, and the lists of a summary, in the same form. */
json_t *backup_target_json(const struct backup_target *target);
json_t *backup_summary_json(const struct backup_summary *summary);
json_t *backup_order_json(const struct backup_order *order);
json_t *backup_answer_json(const struct backup_answer *answer);

/* NULL if o is NULL or invalid. Returned: X_set(&p, NULL). */
struct backup_target *backup_target_read(const json_t *o, struct err *e);
struct backup_order *backup_order_read(const json_t *o, struct err *e);
/* The same, but an invalid answer reads as a failure. */
struct backup_answer *backup_answer_read(const json_t *o);

/* As backup_target_read, but only what a user may ask of a group, and no unknown keys. */
struct backup_target *backup_target_read_request(const json_t *o, struct err *e);
/* As JSON text; NULL for NULL. Returned: free. */
char *backup_target_format(const struct backup_target *target);
/* NULL if the text is not a target. Returned: backup_target_set(&p, NULL). */
struct backup_target *backup_target_parse(const char *text);
bool backup_target_is_latest(const struct backup_target *target);
/* False if either is NULL. */
bool backup_target_equals(const struct backup_target *a, const struct backup_target *b);

/* The usable backup of this name, and the newest range of this history. NULL if there is none, or no summary. */
const struct backup_entry *backup_summary_find(const struct backup_summary *summary, const char *name);
struct backup_range *backup_summary_range(const struct backup_summary *summary, int64_t history);

/* Why the node that gave this answer to ACCESS cannot restore the base. NULL if it can, or there is no answer. */
const char *backup_answer_lack(const struct backup_answer *answer, const struct backup_entry *base);

#endif
