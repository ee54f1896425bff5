/* Database servers that a distribution's package starts by itself, such as Debian's PostgreSQL cluster "main". */
#ifndef SETUP_PACKAGED_H
#define SETUP_PACKAGED_H

#include "core/base/err.h"

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#define PACKAGED_NAME_BYTES    64
#define PACKAGED_CLUSTERS_UNIT "postgresql"                 /* on Debian it stands for all clusters */
#define PACKAGED_UNUSED_FILE   "00-NOT-READ-by-mha4rdb.txt" /* beside the option files of a disabled MariaDB or MySQL */

struct packaged {
	char description[3 * PACKAGED_NAME_BYTES];
	char unit[PACKAGED_NAME_BYTES];                                  /* a systemd service, or */
	char version[PACKAGED_NAME_BYTES], cluster[PACKAGED_NAME_BYTES]; /* a cluster of Debian's postgresql-common */
	char data_dir[512];                                              /* "": not known */
	bool is_running, is_enabled;
};

/* Finds the server that uses this port now, or would after a boot. */
bool packaged_find_by_port(uint16_t port, struct packaged *ret);

/* Finds the Debian cluster that has this data or configuration directory, or the service for MySQL's usual directory. */
bool packaged_find_by_dir(const char *data_dir, struct packaged *ret);

/* Finds the systemd service whose purpose is to run this process. */
bool packaged_find_by_pid(pid_t pid, struct packaged *ret);

/* Appends the variables, as NAME=VALUE, with which the server would be started. */
void packaged_add_environment(const struct packaged *p, json_t *variables);

/* Stops it, and keeps it from starting at boot. Its data is kept. Records how to undo both. */
[[nodiscard]] int packaged_disable(const struct packaged *p, struct err *e);

/* Removes the Debian cluster that has this data directory from pg_lsclusters, because purging a version deletes the data of
 * its clusters. All files are kept. */
[[nodiscard]] int packaged_unregister(const char *data_dir, bool can_undo, struct err *e);

/* Sets p->cluster to the name that such a cluster of p->version had, unless another one has it now. */
bool packaged_find_unregistered(const char *data_dir, struct packaged *p);

#endif
