#include "core/config/engine.h"

#include "core/config/config.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#define ANY_NUMBER (CONFIG_NODES_MAX - 1)

/* Its Debian and RPM packages agree. */
static const struct usual_socket postgresql_sockets[] = {{"/run/postgresql/.s.PGSQL.5432", ".s.PGSQL.5432", nullptr}, {}};

/* Debian has /var/lib/mysql too, but its clients do not look there. */
static const struct usual_socket mysql_sockets[] = {
        {"/run/mysqld/mysqld.sock", "mysql.sock", nullptr},         /* Debian */
        {"/run/mysql/mysql.sock", "mysql.sock", nullptr},           /* SUSE */
        {"/var/lib/mysql/mysql.sock", "mysql.sock", "/etc/my.cnf"}, /* RHEL, openEuler, vendors' RPMs */
        {},
};

/* The columns that the engines of one driver share. */
#define MYSQL_FAMILY                                                                                                           \
	.default_bin_dir = "/usr/bin", .usual_bin_dir = "/usr/sbin", .has_split_bin_dir = true, .os_user = "mysql",            \
	.marker = "ibdata1", .data_dir_query = "SELECT @@datadir", .port = 3306, .create_port = 3306, .port_span = 1,          \
	.sockets = mysql_sockets, .has_option_files = true, .has_outside_logs = true, .unit_data_dir = "/var/lib/mysql",       \
	.counts_transactions = true, .has_replication_auth = true, .replication_tls = "required", .verifies_replicas = true,   \
	.is_copy_held_by_commits = true, .has_first_document = true, .has_memory_tables = true, .has_scheduler = true,         \
	.has_host_accounts = true, .can_client_verify = true

#define OPENGAUSS_FAMILY                                                                                                       \
	.server = "gaussdb", .marker = "PG_VERSION", .data_dir_query = "SHOW data_directory", .port = 26000,                   \
	.create_port = 5432, .port_span = 2, .sync_max = ANY_NUMBER, .has_replication_auth = true,                             \
	.trusts_tools_by_address = true, .has_compatibility = true, .has_node_rules = true, .password_method = "sha256",       \
	.is_client_in_bin_dir = true

static const struct engine engines[] = {
        {
                .name = "postgresql",
                .aliases = {"postgres", "pgsql"},
                .title = "PostgreSQL",
                .server = "postgres",
                .has_majors = true,
                .os_user = "postgres",
                .data_root = "/var/lib/postgresql/mha",
                .marker = "PG_VERSION",
                .data_dir_query = "SHOW data_directory",
                .port = 5432,
                .create_port = 5432,
                .port_span = 1,
                .sockets = postgresql_sockets,
                .unit_pattern = "*postgres*",
                .has_debian_clusters = true,
                .is_stopped_by_driver = true,
                .sync_max = ANY_NUMBER,
                .can_skip_timelines = true,
                .has_replication_auth = true,
                .replication_tls = "preferred|required",
                .verifies_replicas = true,
                .verifies_primary = true,
                .has_first_document = true,
                .downgrade_major = 18,
                .has_group_rules = true,
                .client = "psql",
                .can_client_verify = true,
                .uses_usual_socket = true,
        },
        {
                MYSQL_FAMILY,
                .name = "mariadb",
                .title = "MariaDB",
                .server = "mariadbd",
                .copy_program = "mariabackup",
                .copy_advice = "MariaDB replicas need mariabackup and socat: install the packages mariadb-backup and socat",
                .data_root = "/var/lib/mariadb-mha",
                .can_lock_memory = true, /* memlock and large_pages */
                .units = {"mariadb"},
                .unit_pattern = "*maria*",
                .sync_max = 1,
                .applies_before_receiving = true,
                .needs_modern_defaults = true,
                .downgrade_major = 11,
                .client = "mariadb",
                .verify_option = "--ssl-verify-server-cert",
                .uses_usual_socket = true,
        },
        {
                MYSQL_FAMILY,
                .name = "mysql",
                .title = "MySQL",
                .server = "mysqld",
                .imitator = "mariadb",
                .data_root = "/var/lib/mysql-mha",
                .uses_host_keepalives = true,
                .units = {"mysql", "mysqld"},
                .unit_pattern = "*mysql*",
                .sync_max = ANY_NUMBER,
                .has_set_persist = true,
                .downgrade_major = 9,
                .client = "mysql", /* MySQL's own builds look for the socket in /tmp */
                .verify_option = "--ssl-mode=VERIFY_IDENTITY",
        },
        {
                OPENGAUSS_FAMILY,
                .name = "opengauss",
                .title = "openGauss",
                .usual_bin_dir = "/usr/local/opengauss/bin",
                .os_user = "omm",
                .data_root = "/var/lib/opengauss-mha",
                .unit_pattern = "*gauss*",
                .compatibility_list = "A|B|C|D|PG",
                .compatibility_hint = "A, B, C, D or PG",
                .client = "gsql",
        },
        {
                OPENGAUSS_FAMILY,
                .name = "vastbase",
                .title = "Vastbase",
                .other_server = "vastbase",
                .usual_bin_dir = "/usr/local/vastbase/bin",
                .os_user = "vastbase",
                .data_root = "/var/lib/vastbase-mha",
                .unit_pattern = "*vastbase*",
                .compatibility_hint = "a name such as A, B, PG or MSSQL",
                .client = "vsql",
        },
};

#define PLAIN .default_bin_dir = "/usr/bin", .create_port = 5432, .port_span = 1, .sync_max = ANY_NUMBER, .client = "psql"

const struct engine *engine_of(const char *name)
{
	static const struct engine unknown = {PLAIN};

	if (name == nullptr)
		return &unknown;
	for (size_t i = 0; i < countof(engines); i++)
		if (strcmp(name, engines[i].name) == 0)
			return &engines[i];
#ifdef MHA_TESTS
	static const struct engine fake = {PLAIN, .name = "fake", .is_simulated = true};

	if (strcmp(name, fake.name) == 0)
		return &fake;
#endif
	return &unknown;
}

const struct engine *engine_next(const struct engine *previous)
{
	if (previous == nullptr)
		return engines;
	return previous + 1 < engines + countof(engines) ? previous + 1 : nullptr;
}

const char *engine_spell(const char *word)
{
	for (const struct engine *engine = engines; engine != nullptr; engine = engine_next(engine)) {
		if (strcasecmp(word, engine->name) == 0)
			return engine->name;
		for (size_t i = 0; i < countof(engine->aliases); i++)
			if (engine->aliases[i] != nullptr && strcasecmp(word, engine->aliases[i]) == 0)
				return engine->name;
	}
	return nullptr;
}

void engine_list(struct buf *out)
{
	for (size_t i = 0; i < countof(engines); i++)
		buf_printf(out, "%s%s", i > 0 ? ", " : "", engines[i].name);
}
