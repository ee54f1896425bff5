#include "core/base/tool.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/server.h"

#include <stdlib.h>

#define LIMIT_MS 20000

/* MySQL 8.0.26 introduced the names of the semi-synchronous plugins that are used here. */
static bool is_supported(bool is_mariadb, const unsigned long *v)
{
	if (is_mariadb)
		return (v[0] == 10 && v[1] == 11) || (v[0] == 11 && (v[1] == 4 || v[1] == 8));
	return v[0] == 9 || (v[0] == 8 && (v[1] == 4 || (v[1] == 0 && v[2] >= 26)));
}

/* output: "/usr/sbin/mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for ..." */
static int judge(const struct my_flavour *f, const char *program, char *output, unsigned long *v, struct err *e)
{
	char *at = output != NULL ? strstr(output, " Ver ") : NULL;
	bool is_mariadb;

	if (at == NULL)
		return err_set(e, ERR_PROTOCOL, "\"%s --version\" printed no version", program);
	is_mariadb = strstr(at, "MariaDB") != NULL;
	at += strlen(" Ver ");
	for (size_t i = 0; i < 3; i++) {
		v[i] = strtoul(at, &at, 10);
		at += *at == '.';
	}
	if (is_mariadb == f->is_mariadb && is_supported(is_mariadb, v))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "%s %lu.%lu.%lu is not supported: engine %s needs %s (%s)",
	               is_mariadb ? "MariaDB" : "MySQL", v[0], v[1], v[2], f->engine,
	               f->is_mariadb ? "MariaDB 10.11, 11.4 or 11.8" : "MySQL 8.0 (8.0.26 or later), 8.4 or 9", program);
}

/* v gets three numbers, also with ERR_REFUSED. */
static int read_version(const struct driver_ctx *ctx, unsigned long *v, struct err *e)
{
	const struct my_flavour *f = my_flavour_of(ctx->inst->engine);
	char program[MY_PATH_SIZE];
	const char *argv[] = {program, "--no-defaults", "--version", NULL};
	struct tool t = {.argv = argv, .limit_ms = LIMIT_MS};
	struct buf output = {0};
	int rc = my_find_program(ctx, f->program, program, e);

	if (rc == ERR_OK && (rc = tool_run(&t, &output, e)) == ERR_OK)
		rc = judge(f, program, output.data, v, e);
	buf_done(&output);
	return rc;
}

int version_read(const struct driver_ctx *ctx, unsigned long *ret, struct err *e)
{
	unsigned long v[3] = {0};
	int rc = read_version(ctx, v, e);

	*ret = v[0] * 10000 + v[1] * 100 + v[2];
	return rc;
}

int version_check(const struct driver_ctx *ctx, struct err *e)
{
	unsigned long v[3];

	return read_version(ctx, v, e);
}

/* Before 8.0.37 the patch versions must be equal too. */
int version_check_donor(const struct driver_ctx *ctx, unsigned long donor, struct err *e)
{
	unsigned long v[3] = {0}, own;
	int rc = read_version(ctx, v, e);

	if (rc != ERR_OK && rc != ERR_REFUSED)
		return rc;
	own = v[0] * 10000 + v[1] * 100 + v[2];
	if (own == donor || (own / 100 == donor / 100 && own >= 80037 && donor >= 80037))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "MySQL %lu.%lu.%lu cannot clone MySQL %lu.%lu.%lu: install the same version on both nodes", v[0], v[1],
	               v[2], donor / 10000, donor / 100 % 100, donor % 100);
}
