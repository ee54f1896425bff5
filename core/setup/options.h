/* The command lines of `mhad init` and `mhad join`. */
#ifndef SETUP_OPTIONS_H
#define SETUP_OPTIONS_H

#include "core/base/err.h"
#include "core/config/config.h"

#include <stdint.h>

enum setup_command { SETUP_INIT = 1, SETUP_JOIN = 2 };

/* The strings are borrowed from argv; NULL: not given. */
struct setup_options {
	const char *config, *name, *address, *interface, *failure_domain, *ports_text, *timeout;
	const char *bin_dir, *os_user, *data_root, *secret_file;
	const char *vip, *engine, *cluster, *group, *port_text, *data_dir, *clients, *profile, *durability; /* init */
	const char *from, *credentials, *backup, *point, *hosts, *compatibility, *dialect;                  /* init */
	const char *client_tls_text;                                                                        /* init */
	const char *role;                                                                                   /* join */
	bool stop_existing, dry_run, open_accounts, reuse_data;
	char **token;              /* its pieces, up to a NULL; with secret_file, the first host */
	struct config_ports ports; /* 0: not given */
	uint16_t port;
	enum client_tls client_tls;
	int64_t timeout_ms;
};

/* Returns -1 to go on, or the exit code after it has printed the help or an error. */
int options_parse(enum setup_command command, int argc, char **argv, struct setup_options *ret);

/* Checks that the flags about this node agree with its existing configuration. */
[[nodiscard]] int options_compare(const struct setup_options *o, const struct config *c, struct err *e);

#endif
