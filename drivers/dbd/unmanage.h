/* `mha-dbd --unmanage`: the part of `mhad unmanage` that runs as the OS user of the server. */
#ifndef DRIVERS_DBD_UNMANAGE_H
#define DRIVERS_DBD_UNMANAGE_H

#include "core/config/config.h"

/* cfg must be freshly loaded. is_revert: `mha-dbd --revert`, which undoes a failed adoption instead. Returns the exit status.
 */
int unmanage_run(struct config *cfg, const char *group, bool is_revert);

#endif
