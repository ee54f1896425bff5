/* A server that only recovers a base copy. Single-user mode cannot: it fails at records that request a checkpoint. */
#ifndef DRIVERS_OPENGAUSS_SCRATCH_H
#define DRIVERS_OPENGAUSS_SCRATCH_H

#include "drivers/common/backup.h"
#include "drivers/opengauss/conf_file.h"

/* Replay all WAL in r->data_dir, and stop. Overwrites its postgresql.conf, of which `source` is the content. */
int og_scratch_run(struct driver_ctx *ctx, const struct og_conf *source, const struct backup_recovery *r,
                   struct err *e) MUST_USE;

#endif
