/* A leader whose control process is silent (frozen, or dying again and again) would leave the cluster without a controller for
 * as long as its dqlite node lives. So the store gives the leadership away when nothing came from the control session for as
 * long as a node may be silent. A control process that cannot get the lease stays silent on purpose. The watch also exits the
 * process if node_needs_restart. */
#ifndef STORE_WATCH_H
#define STORE_WATCH_H

#include "core/config/config.h"
#include "store/admin/admin.h"
#include "store/node/node.h"

#include <uv.h>

struct watch;

/* All borrowed until watch_stop. */
struct watch *watch_start(uv_loop_t *loop, const struct config *c, struct node *n, struct admin *a);
void watch_stop(struct watch *w); /* frees, on a later turn of the loop */

#endif
