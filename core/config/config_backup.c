#include "core/config/config.h"

#include "core/base/str.h"
#include "core/base/units.h"

#include <limits.h>
#include <stdio.h>

#define DEFAULT_KEEP 7
#define MAX_KEEP     10000

int config_settle_backup(struct config *c, struct err *e)
{
	struct config_backup *b = &c->backup;
	uint64_t every_ms = 0;
	char dir[PATH_MAX];

	if (b->dir == NULL) {
		snprintf(dir, sizeof dir, "%s/backup", c->state_dir);
		b->dir = mem_strdup(dir);
	}
	if (b->dir[0] != '/')
		return err_set(e, ERR_INVAL, "backup: dir: \"%s\" is not an absolute path", b->dir);
	if (b->keep == 0)
		b->keep = DEFAULT_KEEP;
	if (b->keep > MAX_KEEP)
		return err_set(e, ERR_INVAL, "backup: keep: %u exceeds the maximum of %d", b->keep, MAX_KEEP);
	if (b->every != NULL && units_time(b->every, "1m", "366d", &every_ms, e) != ERR_OK)
		return err_wrap(e, "backup: every");
	b->every_s = (unsigned)(every_ms / 1000);
	return ERR_OK;
}
