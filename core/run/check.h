/* What would keep this node from starting, as far as it shows without starting anything. */
#ifndef RUN_CHECK_H
#define RUN_CHECK_H

#include "core/config/config.h"
#include "core/base/err.h"

/* The database servers that node.yaml names are installed. Fills in each bin_dir that was left out. */
int check_servers(struct config *c, struct err *e) MUST_USE;

/* `mhad --check`: servers, OS users, and mha-vipd's own look at vip.allow; bin_dir holds that program. What the caller may not
 * read is named on stderr as not checked. */
int check_host(struct config *c, const char *bin_dir, const char *config_path, struct err *e) MUST_USE;

#endif
