/* The closed choices of node.yaml. Each is parsed once, so that a misspelled value does not compile. */
#ifndef CONFIG_CHOICE_H
#define CONFIG_CHOICE_H

/* The first value is that of an omitted key. */
enum node_role { NODE_DATA, NODE_ARBITER };
enum tls_mode { TLS_MANAGED, TLS_FILES, TLS_PLAINTEXT };
enum sql_auth { SQL_AUTH_SCRAM, SQL_AUTH_TRUST, SQL_AUTH_OFF };
enum client_tls { SQL_TLS_OMITTED, SQL_TLS_OFFERED, SQL_TLS_REQUIRED };

enum watchdog_mode {
	WATCHDOG_OFF,
	WATCHDOG_AUTOMATIC, /* used when the device works */
	WATCHDOG_REQUIRED   /* no promotion here without it */
};

/* Of the command that ends a host. */
enum fence_mode {
	FENCE_NONE,
	FENCE_OPTIONAL, /* run it; the lease's deadline decides */
	FENCE_REQUIRED  /* nobody takes over from a primary that has not given up its lease before the command confirms */
};

/* The words, as files and messages have them, indexed by the enum and followed by NULL. "" cannot be chosen. */
extern const char *const node_role_names[], *const tls_mode_names[], *const sql_auth_names[], *const sql_tls_names[];
extern const char *const watchdog_mode_names[], *const fence_mode_names[];

/* The index of word among names; -1 if it is none of them. */
int choice_find(const char *const *names, const char *word);

/* For a role that the cluster has recorded or reported. A voter or a standby is a data node. */
enum node_role node_role_of(const char *word);

#endif
