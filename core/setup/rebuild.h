/* `mhad init --from`: sets the first node up from a backup repository. The new cluster only reads that repository. */
#ifndef SETUP_REBUILD_H
#define SETUP_REBUILD_H

#include "core/crypto/repository.h"
#include "core/setup/plan.h"
#include "core/setup/progress.h"

struct rebuild {
	char address[REPOSITORY_ADDRESS_SIZE];
	char dir[64];       /* temporary */
	json_t *old_places; /* the old cluster's VIPs and nodes */
	json_t *credentials;
	json_t *layout;       /* of the old cluster (core/backup/repo_store.c) */
	json_t *point_groups; /* {GROUP: BACKUP} of the restore point; NULL: none was named */
};

/* Downloads the newest or the named backup of the store. Changes nothing on the host. */
[[nodiscard]] int rebuild_fetch(struct rebuild *r, struct setup_options *o, struct err *e);
[[nodiscard]] int rebuild_plan(const struct rebuild *r, struct plan *p, struct err *e);
/* On the started node. Both can be repeated after a failure. is_planned: rebuild_plan has checked the host. */
[[nodiscard]] int rebuild_store(const struct rebuild *r, const struct progress *p, bool is_planned, struct err *e);
[[nodiscard]] int rebuild_groups(const struct rebuild *r, const struct progress *p, struct err *e);
/* ERR_REFUSED if a rebuild was interrupted, so that an empty store or group would take the place of its data. */
[[nodiscard]] int rebuild_check_finished(const struct config *c, struct err *e);
void rebuild_done(struct rebuild *r);

#endif
