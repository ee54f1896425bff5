#include "store/frontend/work/database.h"

#include "store/frontend/work/link.h"

void works_init(struct works *ws, uv_loop_t *loop, struct node *node, struct admin *admin, const struct works_listeners *l)
{
	*ws = (struct works){.loop = loop, .node = node, .admin = admin, .listeners = *l};
	TAILQ_INIT(&ws->held);
	TAILQ_INIT(&ws->links);
	TAILQ_INIT(&ws->guests);
	TAILQ_INIT(&ws->feeds);
}

void schema_outdate(struct database *db)
{
	db->schema_changes++;
}

void database_committed(struct works *ws, struct database *db, bool is_ddl)
{
	if (!is_ddl)
		return;
	schema_outdate(db);
	reader_reload_schema(db->reader);
	guest_tell_schema(ws, db);
}
