#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/server.h"

#include <stdcountof.h>
#include <stdlib.h>

#define LIMIT_MS            20000
#define VERSION(a, b, c)    ((a) * 10000UL + (b) * 100UL + (c))
#define PARTS(version)      (version) / 10000, (version) / 100 % 100, (version) % 100
#define MARIADB_ATOMIC_DDL  VERSION(10, 6, 1)
#define MYSQL_CLONE_PATCHES VERSION(8, 0, 37) /* before it, CLONE needs the same patch version */

#define MARIADB_SUPPORTED "MariaDB 10.11, 11.4, 11.8 or 12.3"
#define MYSQL_SUPPORTED   "MySQL 8.0 (8.0.26 or later), 8.4, 9 or 26"

/* The table of docs/mysql.md. */
static const struct range {
	bool is_mariadb;
	unsigned long first, last;
	bool is_tested;
} supported[] = {
        {true, VERSION(10, 11, 0), VERSION(10, 11, 99), true},
        {true, VERSION(11, 4, 0), VERSION(11, 4, 99), false},
        {true, VERSION(11, 8, 0), VERSION(11, 8, 99), true},
        {true, VERSION(12, 3, 0), VERSION(12, 3, 99), false},
        {false, VERSION(8, 0, 26), VERSION(8, 0, 99), true}, /* the first with today's names of the semi-synchronous plugins */
        {false, VERSION(8, 4, 0), VERSION(8, 4, 99), true},
        {false, VERSION(9, 0, 0), VERSION(9, 6, 99), false},
        {false, VERSION(9, 7, 0), VERSION(9, 7, 99), true},
        {false, VERSION(26, 7, 0), VERSION(26, 10, 99), false}, /* year and month */
};

static const struct range *find_range(bool is_mariadb, unsigned long version)
{
	for (size_t i = 0; i < countof(supported); i++)
		if (supported[i].is_mariadb == is_mariadb && version >= supported[i].first && version <= supported[i].last)
			return &supported[i];
	return nullptr;
}

/* output: "/usr/sbin/mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for ..." */
static int judge(const struct my_flavour *f, const char *program, char *output, unsigned long *ret, struct err *e)
{
	char *at = output != nullptr ? strstr(output, " Ver ") : nullptr;
	const char *reason = "";
	bool is_mariadb;

	if (at == nullptr)
		return err_set(e, ERR_PROTOCOL, "\"%s --version\" printed no version", program);
	is_mariadb = strstr(at, "MariaDB") != nullptr;
	at += strlen(" Ver ");
	for (size_t i = 0; i < 3; i++) {
		*ret = *ret * 100 + strtoul(at, &at, 10);
		at += *at == '.';
	}
	if (is_mariadb == f->is_mariadb && find_range(is_mariadb, *ret) != nullptr)
		return ERR_OK;
	if (is_mariadb && *ret < MARIADB_ATOMIC_DDL)
		reason = ", because a crash during DDL can make its replicas differ";
	return err_set(e, ERR_REFUSED, "%s %lu.%lu.%lu is not supported%s: engine %s needs %s (%s)",
	               is_mariadb ? "MariaDB" : "MySQL", PARTS(*ret), reason, f->engine,
	               f->is_mariadb ? MARIADB_SUPPORTED : MYSQL_SUPPORTED, program);
}

int version_read(const struct driver_ctx *ctx, unsigned long *ret, struct err *e)
{
	const struct my_flavour *f = my_flavour_of(ctx->inst->engine);
	char program[MY_PATH_SIZE];
	const char *argv[] = {program, "--no-defaults", "--version", nullptr};
	struct tool t = {.argv = argv, .limit_ms = LIMIT_MS};
	AUTO(buf_done) struct buf output = {};

	*ret = 0;
	TRY(my_find_program(ctx, f->program, program, e));
	TRY(tool_run(&t, &output, e));
	return judge(f, program, output.data, ret, e);
}

int version_check(const struct driver_ctx *ctx, struct err *e)
{
	unsigned long version;

	return version_read(ctx, &version, e);
}

bool version_is_tested(const struct driver_ctx *ctx, unsigned long version)
{
	const struct range *range = find_range(my_flavour_of(ctx->inst->engine)->is_mariadb, version);

	return range != nullptr && range->is_tested;
}

int version_check_donor(const struct driver_ctx *ctx, unsigned long donor, struct err *e)
{
	unsigned long own;
	int rc = version_read(ctx, &own, e);

	if (rc != ERR_OK && rc != ERR_REFUSED)
		return rc;
	if (own == donor || (own / 100 == donor / 100 && own >= MYSQL_CLONE_PATCHES && donor >= MYSQL_CLONE_PATCHES))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "MySQL %lu.%lu.%lu cannot clone MySQL %lu.%lu.%lu: install the same version on both nodes", PARTS(own),
	               PARTS(donor));
}
