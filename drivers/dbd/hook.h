/* Commands of the operator around changes of the primary (`hooks` in node.yaml). Each runs in a worker process, as the OS user
 * of the instance, with a time limit; what it leaves running is killed. Environment: MHA_GROUP, MHA_NODE, MHA_ROLE,
 * MHA_OLD_ROLE, MHA_EPOCH. */
#ifndef DRIVERS_HOOK_H
#define DRIVERS_HOOK_H

#include "drivers/common/driver.h"
#include "drivers/common/work_msg.h"

const char *hook_name(enum hook_kind k);
const struct config_hook *hook_config(const struct config *c,
                                      enum hook_kind k); /* borrowed; command is NULL when there is none */

/* Blocks up to the hook's limit. No hook is fine. The error ends in the last line that it wrote. */
int hook_run(const struct driver_ctx *ctx, struct hook_call call, uint64_t epoch, struct err *e) MUST_USE;

#endif
