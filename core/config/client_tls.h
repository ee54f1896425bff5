/* Whether SQL clients on other hosts must use TLS (ADR 0103). */
#ifndef CONFIG_CLIENT_TLS_H
#define CONFIG_CLIENT_TLS_H

#include "core/config/config.h"

/* The cluster's policy, for the store's port and for new groups. Only a new store begins with `required`. */
#define CLIENT_TLS_POLICY "client_tls"

/* The store's port has a certificate. Without one, the policy is ignored. */
[[nodiscard]] bool client_tls_is_possible(const struct config *c);

/* Whether an access rule, or a group's document as JSON or as the drivers read it, keeps clients without TLS out. */
[[nodiscard]] bool client_tls_is_required_by(const char *text);

#endif
