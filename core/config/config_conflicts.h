/* Values of a node.yaml that are valid one by one, but cannot work together. config_load accepts them, so that a member whose
 * file has such a flaw in an unused part still starts. ERR_INVAL names the keys and the remedy. */
#ifndef CONFIG_CONFIG_CONFLICTS_H
#define CONFIG_CONFIG_CONFLICTS_H

#include "core/config/config.h"

/* What a cluster would record for good: checked by `cluster init` and `mhad join`. */
[[nodiscard]] int config_check_addresses(const struct config *c, struct err *e);

/* The addresses, the ports and the directories. */
[[nodiscard]] int config_check_conflicts(const struct config *c, struct err *e);

/* Each VIP of a group has an instance of that group here. */
[[nodiscard]] int config_check_owners(const struct config *c, struct err *e);

#endif
