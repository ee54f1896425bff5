/* The previous release: the only one that can run beside this one, and that a cluster can return to
 * (docs/adr/0090-an-upgrade-can-be-taken-back.md). */
#ifndef BASE_DOWNGRADE_H
#define BASE_DOWNGRADE_H

#define DOWNGRADE_RELEASE "0.5.0"
#define DOWNGRADE_SCHEMA  14 /* the newest version that it opens */

/* A format, for the name of the node. */
#define OLD_PEER_TEXT                                                                                                          \
	"%s runs a release older than " DOWNGRADE_RELEASE " and is ignored: install " DOWNGRADE_RELEASE                        \
	" or later on it and restart mhad"

/* Every store is migrated to this version, and never further. A later one is a row of schema_version that records the first use
 * of one feature, and says nothing about the versions below it. */
#define BASE_SCHEMA             13
#define LONG_TERM_SCHEMA        14 /* weekly or monthly backups have been set */
#define STORED_FUNCTIONS_SCHEMA 15
#define KEY_REPLACEMENT_SCHEMA  16
#define LEASES_SCHEMA           17
#define HISTORY_SCHEMA          18
#define TABLE_PRIVILEGES_SCHEMA 19
#define RESTORE_POINTS_SCHEMA   20

/* One that DOWNGRADE_RELEASE lacks. */
struct downgrade_feature {
	int version;
	const char *name;        /* of its row */
	const char *description; /* the subject of a sentence */
};

/* NULL: this build knows no such feature. */
[[nodiscard]] const struct downgrade_feature *downgrade_feature(long long version);

#endif
