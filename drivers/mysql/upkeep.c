/* The keeper's part: it looks again and again at what may hang, and puts right what verbs had to leave. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/mysql/completeness.h"
#include "drivers/mysql/durability.h"
#include "drivers/mysql/my.h"

#include <unistd.h>

#define ROUND_MS   1600 /* the guard asks again after two seconds */
#define PRIMARY_MS 150
#define REPLICA_MS 200
#define KNOCK_MS   5000
#define DRAIN_MS   1000

/* A session is made by a thread that the server starts for it. */
int my_knock(struct driver_ctx *ctx, struct err *e)
{
	MYSQL *conn;
	int rc = my_open_own(ctx, KNOCK_MS, &conn, e);

	if (rc == ERR_OK)
		mysql_close(conn);
	return rc == ERR_SQL ? ERR_OK : rc; /* "too many connections" is an answer */
}

/* A replica: another door may be open, or the upstream may be reached again, or be about to stop. */
static int keep_once(struct driver_ctx *ctx, int *ret_pause_ms, struct err *e)
{
	struct err why = ERR_INIT;
	struct my_role role;
	bool is_primary;
	int rc = my_is_primary(ctx, &is_primary, e);

	if (rc != ERR_OK)
		return rc;
	*ret_pause_ms = is_primary ? PRIMARY_MS : REPLICA_MS;
	if (!my_has_started(ctx))
		return my_mend_half_start(ctx, e);
	if (durability_keep(ctx, &why) != ERR_OK && strcmp(why.text, my_of(ctx)->durability_error) != 0)
		log_warn(ctx->obj, "cannot check the durability settings: %s", why.text);
	str_copy(my_of(ctx)->durability_error, sizeof why.text, why.text);
	if (!is_primary)
		return (rc = completeness_check_filters(ctx, e)) == ERR_OK && (rc = my_watch_upstream(ctx, e)) == ERR_OK
		               ? my_attach(ctx, DRAIN_MS, e)
		               : rc;
	if ((rc = my_role_read(ctx, &role, e)) == ERR_OK && (rc = my_note_standbys(ctx, &role, e)) == ERR_OK)
		rc = my_serve_clones(ctx, e);
	return rc;
}

int my_upkeep(struct driver_ctx *ctx, struct err *e)
{
	int64_t until_ms = clock_now_ms() + ROUND_MS;
	int pause_ms = 0, rc;

	my_of(ctx)->is_keeper = true;
	do {
		rc = keep_once(ctx, &pause_ms, e);
		usleep((unsigned)pause_ms * 1000);
	} while (rc == ERR_OK && clock_now_ms() < until_ms);
	return rc;
}
