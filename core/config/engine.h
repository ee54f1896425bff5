/* The table of engines: all that the programs know about one outside its driver. Other code asks for a column, and never
 * compares an engine's name; contrib/include-rules checks that. */
#ifndef CONFIG_ENGINE_H
#define CONFIG_ENGINE_H

#include "core/base/str.h"

#include <stdint.h>

/* Where an engine's clients look for their server when they are given no host. */
struct usual_socket {
	const char *path;
	const char *own_name;    /* of the group's socket, to which `path` is linked */
	const char *needed_file; /* clients look in `path` only on a host with this file; may be NULL */
};

struct engine {
	const char *name;       /* as in node.yaml and in the store */
	const char *aliases[2]; /* also accepted from an operator */
	const char *title;
	bool is_simulated; /* it has no programs and opens no port */

	/* Programs. */
	const char *server;
	const char *other_server;    /* its name in some versions */
	const char *imitator;        /* the engine whose packages install their own server under that name */
	const char *default_bin_dir; /* if node.yaml has none */
	const char *usual_bin_dir;   /* where `mhad init` looks */
	const char *copy_program;    /* makes a replica, together with socat */
	const char *copy_advice;     /* if one of the two is missing */
	bool has_majors;             /* major versions are installed side by side (bin_dir.h), and `group upgrade` applies */
	bool has_split_bin_dir;      /* its programs may be in ../bin and ../sbin too */

	/* The host. */
	const char *os_user;
	const char *data_root;              /* outside the state directory, which `apt purge` and several runbooks empty */
	const char *marker;                 /* a file of every data directory */
	const char *data_dir_query;         /* shows a running server's data directory */
	uint16_t port;                      /* the usual one, and the default of `mhad init` */
	uint16_t create_port;               /* the default of `group create` */
	unsigned port_span;                 /* how many consecutive ports a server uses */
	const struct usual_socket *sockets; /* ends with {}; may be NULL */
	bool has_option_files;              /* in the format of my.cnf; otherwise its settings are in the data directory */
	bool has_outside_logs;              /* its logs may be in `required_paths`, where a new replica replaces them */
	bool can_lock_memory;               /* some of its options need CAP_IPC_LOCK */
	bool uses_host_keepalives;          /* it has no settings of its own for them */

	/* A server that is there before mha4rdb. */
	const char *units[2];      /* the services of its packages, if their names are fixed */
	const char *unit_data_dir; /* of those services */
	const char *unit_pattern;  /* matches any service that is meant to run it */
	bool has_debian_clusters;  /* Debian runs it with postgresql-common */
	bool is_stopped_by_driver; /* in an adoption, after the driver's last checks */

	/* Replication. */
	int sync_max;                  /* the most replicas that a commit can wait for */
	bool counts_transactions;      /* in its positions and its lag; otherwise these count bytes of WAL */
	bool can_skip_timelines;       /* a promotion can be told the number of its timeline */
	bool applies_before_receiving; /* a replica applies its relay log before it reconnects */
	bool has_replication_auth;     /* the group's policy of that name applies */
	const char *replication_tls;   /* what that key of node.yaml accepts besides auto and off, separated by "|" */
	bool verifies_replicas;        /* a primary checks their certificates */
	bool verifies_primary;         /* with replication_tls, a replica checks its certificate */
	bool trusts_tools_by_address;  /* see core/host/logins.h */
	bool is_copy_held_by_commits;  /* a commit that waits for a replica keeps a base backup from starting */

	/* Settings and data. */
	bool has_first_document;        /* a new group's configuration gets a version 1 with defaults */
	bool needs_modern_defaults;     /* that version sets the character set and trusts the creators of functions */
	bool has_set_persist;           /* SET PERSIST takes the place of ALTER SYSTEM */
	bool has_memory_tables;         /* which a restart empties */
	bool has_scheduler;             /* of events */
	bool has_compatibility;         /* see compatibility.h */
	const char *compatibility_list; /* its modes, separated by "|"; NULL: they depend on the version */
	const char *compatibility_hint;
	unsigned long downgrade_major; /* the newest version that DOWNGRADE_RELEASE starts; 0: any */

	/* Clients. */
	bool has_host_accounts;      /* its accounts name their hosts, and it has no access rules */
	bool has_group_rules;        /* a new group's access rules go into its configuration (default_rule.h) */
	bool has_node_rules;         /* they stay in node.yaml */
	const char *password_method; /* in an access rule; NULL: md5 or scram-sha-256, by the version */
	const char *client;
	const char *verify_option; /* with host accounts: makes the client verify the server's certificate */
	bool can_client_verify;    /* with the cluster's CA */
	bool is_client_in_bin_dir; /* and not in PATH; it also needs ../lib */
	bool uses_usual_socket;    /* every build of the client does */
};

/* Never NULL. For NULL, or a name that only a later release knows, a row without a name and without capabilities. */
const struct engine *engine_of(const char *name);

/* The row after `previous`, or the first after NULL. NULL after the last. The simulated engine is left out. */
const struct engine *engine_next(const struct engine *previous);

/* The name that an operator's word stands for, in any case or as an alias; NULL if there is none. Static. */
const char *engine_spell(const char *word);

/* Appends all names, separated by commas. */
void engine_list(struct buf *out);

#endif
