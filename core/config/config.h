/* node.yaml: what one host is told by its administrator. Read once at start; every program of the host reads the same file.
 *
 *   cluster: lab                     # name
 *   node: n1                         # this host
 *   role: data                       # data | arbiter
 *   address: 10.77.0.11              # this host's address or host name, for the ports below
 *   ports: {peer: 7400, raft: 7401, sql: 5433}
 *   state_dir: /var/lib/mha4rdb      # store/, dbd/<group>/
 *   run_dir: /run/mha4rdb            # sockets
 *   user: mha                        # OS user of the unprivileged processes; left out: as the caller
 *   failure_domain: rack1            # voters are spread over these; left out: a domain of its own
 *   tls: {mode: managed}             # managed: certificates of the cluster's own CA, in state_dir/tls, made by init and join
 *                                    # files: the operator's own, given as ca, cert, key (PEM), and server for
 *                                    # replication_tls; insecure-plaintext: no encryption and no authentication between
 *                                    # nodes and at the API
 *   sql: {auth: scram, listen: 0.0.0.0}   # auth: scram (default) | insecure-trust: nobody is asked for a password | off: unix
 *                                    # socket only; tls: offered (default) | required; cert, key: PEM files, left out: the
 *                                    # node's own; max_connections: 12000 (docs/sql-users.md)
 *   api: {health: insecure-open}     # health routes answer without a certificate (load balancers); left out: they do not
 *                                    # traces: http://collector:4318/v1/traces, takes operations as OTLP/JSON (docs/metrics.md)
 *   log: {level: info, format: json} # debug | info | warn | error; json | text | journald (docs/logs.md)
 *   backup: {dir: /var/backups/mha4rdb, keep: 7, every: 6h, command: "..."}   # dir: left out, state_dir/backup; every: s, m, h
 *                                    # or d, left out: only when asked for; command: run by /bin/sh with the file as its input
 *   hooks:                           # commands around changes of the primary, run as the instance's os_user (docs/fencing.md)
 *     before_promote: {command: "...", limit_s: 10}   # fails: no promotion here; before_stop: of a primary; on_role_change
 *     on_alert: {command: "..."}   # run as user, for alerts whose sink is "command" (docs/metrics.md)
 *   fence: {command: /usr/sbin/fence_ipmilan, mode: optional}   # ends the host of a lost primary (docs/fencing.md)
 *   watchdog: {mode: off, device: /dev/watchdog}   # off | automatic | required: no promotion here without it
 *   profile: default                 # used by `cluster init` only: fast | default | relaxed
 *   nodes:                           # only with tls mode files or insecure-plaintext: hosts that may join without a token
 *     - {name: n1, address: 10.77.0.11}        # peer_port, raft_port, sql_port where they differ; role: arbiter
 *   vip_allow: /etc/mha4rdb/vip.allow
 *   vips:
 *     - {address: 10.77.0.100, owner: "group:main"}   # or "replica:main", or leader
 *   instances:
 *     - group: main
 *       engine: postgresql
 *       bin_dir: /usr/lib/postgresql/15/bin
 *       data_dir: /srv/pg
 *       port: 5432
 *       os_user: postgres              # left out: as the caller
 *       durability: sync               # sync | quorum | async (of the group; taken at cluster init)
 *       on_failure: failover           # failover | restart (in place first)
 *       replication_user: replicator
 *       replication_tls: off           # required: postgresql, mariadb and mysql encrypt everything between the nodes;
 *                                    # preferred: postgresql, on the way there (docs/drivers.md)
 *       hba: ["host all all 10.77.0.0/24 trust"]
 *       settings: ["shared_buffers=64MB"]
 *   engines:                           # what `group create --engine NAME` may run on this host (docs/groups.md)
 *     - engine: postgresql
 *       name: pg15                     # left out: the engine
 *       data_root: /srv/pg15           # a group's data directory is <data_root>/<group>
 *       os_user: postgres              # and the other keys of an instance, except port, durability and on_failure
 */
#ifndef BASE_CONFIG_H
#define BASE_CONFIG_H

#include "core/base/err.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/choice.h"
#include "core/config/engine.h"

#include <stdbool.h>
#include <stdint.h>

#define CONFIG_DEFAULT_PATH "/etc/mha4rdb/node.yaml"

struct config_ports {
	uint16_t peer, raft, sql;
};

struct config_sql {
	enum sql_auth auth;
	char *listen;     /* numeric address of the TCP listener */
	enum client_tls tls;
	char *cert, *key; /* NULL: the node's own */
	unsigned max_connections;
};

struct config_tls {
	enum tls_mode mode;
	char *ca, *cert, *key;
	char *server; /* of the database servers: certificate and key */
};

struct config_api {
	char *health; /* NULL or "insecure-open" */
	char *listen; /* one more address of the API, on the peer port; NULL: none */
	char *traces; /* URL that takes OTLP/JSON; NULL: none */
};

struct config_log {
	char *level, *format; /* NULL: the program's own */
};

struct config_backup {
	char *dir, *every, *command; /* every and command: NULL when not said */
	unsigned keep;
	unsigned every_s; /* 0: never by itself */
};

/* A command of the operator, for /bin/sh. */
struct config_hook {
	char *command; /* NULL: none */
	uint32_t limit_s;
};

struct config_hooks {
	struct config_hook before_promote, before_stop, on_role_change, on_alert;
};

/* The command that ends another host, in the convention of the fence agents: key=value lines on its standard input, exit 0. */
struct config_fence_node {
	char *node;
	char **options; /* "ip=10.0.0.5" */
	unsigned options_count;
};

struct config_fence {
	enum fence_mode mode;
	char *command; /* a path; NULL: none */
	uint32_t limit_s;
	char **options; /* for every node */
	unsigned options_count;
	struct config_fence_node *nodes; /* besides; all others get plug=<name> */
	unsigned nodes_count;
};

struct config_watchdog {
	enum watchdog_mode mode;
	char *device;
};

struct config_node {
	char *name;
	char *address;
	enum node_role role;
	char *failure_domain; /* "" when not said */
	uint16_t peer_port, raft_port, sql_port;
	bool is_removed; /* was a member of the cluster (core/config/roster.h): neither dialled nor listened to */
};

struct config_vip {
	char *address;
	char *owner; /* "leader", "group:NAME" or "replica:NAME" */
};

/* A command that makes a data directory. */
struct config_command {
	char *command; /* for /bin/sh; NULL: the driver's own way */
	uint32_t limit_s;
	char *from; /* clone: the node to copy from, if it can be used */
};

struct config_instance {
	char *group, *engine, *bin_dir, *data_dir, *os_user, *durability, *on_failure, *replication_user;
	char *replication_tls; /* "off", "preferred" or "required" */
	uint16_t port;
	bool is_quorum; /* durability was "quorum", which is "sync" with a majority of the instances */
	char **hba;
	unsigned hba_count;
	char **settings;
	unsigned settings_count;
	char **environment; /* NAME=VALUE, for the server and its tools */
	unsigned environment_count;
	char **required_paths; /* checked by `mhad join` (core/setup/system/required.h) */
	unsigned required_paths_count;
	char **slots; /* permanent physical replication slots */
	unsigned slots_count;
	struct config_command bootstrap, clone;
	uint32_t stop_limit_s;    /* a clean stop that takes longer becomes an immediate one */
	uint32_t slot_ttl_s;      /* a member that is away longer loses its slot */
	char *set_aside_dir;      /* for data that a rewind or rebuild would discard; NULL: beside data_dir */
	uint32_t *set_aside_days; /* how long that data is kept; 0: no limit; NULL: CONFIG_SET_ASIDE_DAYS */
};

#define CONFIG_SET_ASIDE_DAYS 30

#define CONFIG_NODES_MAX     16
#define CONFIG_INSTANCES_MAX 320
#define CONFIG_ENGINES_MAX   16

/* After config_load every string that has a default is set, and every port too. nodes has room for CONFIG_NODES_MAX, so that
 * pointers into it stay good while the cluster grows, and this node is always among them. */
struct config {
	char *cluster, *node, *address, *state_dir, *run_dir, *user, *profile, *vip_allow, *failure_domain;
	enum node_role role;
	struct config_ports ports;
	struct config_sql sql;
	struct config_tls tls;
	struct config_api api;
	struct config_log log;
	struct config_backup backup;
	struct config_hooks hooks;
	struct config_fence fence;
	struct config_watchdog watchdog;
	struct config_node *nodes;
	unsigned nodes_count;
	struct config_vip *vips;
	unsigned vips_count;
	struct config_instance *instances;
	unsigned instances_count;
	struct config_instance *engines; /* templates for instances: `group` holds the name, and `data_dir` the data root */
	unsigned engines_count;
	/* node.yaml's own lists, once core/config/catalog.h has replaced `instances` and `vips` by those of the cluster. */
	struct {
		bool is_set;
		struct config_instance *instances;
		unsigned instances_count;
		struct config_vip *vips;
		unsigned vips_count;
	} listed;
	struct buf hosts; /* "ADDRESS NAME" lines of the host names that were resolved */
};

/* Read and check a node.yaml. *ret is returned: free with config_free. Errors (ERR_INVAL, ERR_NOTFOUND) name file, key and what
 * would be right. */
int config_load(const char *path, struct config **ret, struct err *e) MUST_USE;
/* The same for the supervisor and `--check`, which resolve host names again (core/config/config_hosts.h). */
int config_load_fresh(const char *path, struct config **ret, struct err *e) MUST_USE;
/* The same from YAML in memory, without host names; name stands for the path in errors. */
int config_parse(const char *yaml, const char *name, struct config **ret, struct err *e) MUST_USE;
void config_free(struct config *c);
DEFINE_RELEASE(struct config *, config_free)

/* Append a node; strings are copied. NULL when there are CONFIG_NODES_MAX already. Borrowed. */
struct config_node *config_add_node(struct config *c, const char *name, const char *address, enum node_role role);

/* config_check.c: defaults for what was left out; then ERR_INVAL names the keys ("sql: auth: ..."), what is wrong and what
 * would be right. *ret_item: the entry of nodes, instances or vips that is wrong, or -1. ERR_REFUSED: the file at path has
 * commands, and others may write to it. */
void config_fill_defaults(struct config *c);
int config_check(struct config *c, const char *path, int *ret_item, struct err *e) MUST_USE;

/* Its servers show a certificate of the cluster's CA to each other. */
bool config_needs_server_cert(const struct config_instance *inst);

/* Borrowed; NULL when there is none of that name. */
int64_t config_stop_ms(const struct config *c); /* the longest stop_limit_s */
const struct config_node *config_find_node(const struct config *c, const char *name);
const struct config_instance *config_find_instance(const struct config *c, const char *group);
const struct config_instance *config_find_engine(const struct config *c, const char *name);

/* The host has VIPs or instances, or may get some at run time. */
bool config_needs_vipd(const struct config *c);
bool config_is_arbiter(const struct config *c);

/* Sockets under run_dir; buf must hold 108 bytes. Return buf.
 * The store's is .s.PGSQL.<sql port>, so that libpq finds it with host=<run_dir> port=<sql port>. */
char *config_path_dbd(const struct config *c, const char *group, char *buf); /* <run_dir>/dbd-<group>.sock */
char *config_path_vipd(const struct config *c, char *buf);                   /* <run_dir>/vipd.sock */
char *config_path_api(const struct config *c, char *buf);                    /* <run_dir>/api.sock */

#endif
