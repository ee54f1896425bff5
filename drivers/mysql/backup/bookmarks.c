/* The file is an array of [log, offset, position], newest first. */
#include "drivers/mysql/backup/bookmarks.h"

#include "core/base/try.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/server/server.h"

#define BOOKMARKS     "bookmarks.json" /* beside the socket */
#define BOOKMARKS_MAX 40               /* more than the batches that are merged into one */
#define FLAGS_END     (MAGIC_SIZE + HEADER_SIZE)

/* Names repeat. The server id, which is new at each start, and the rest of the header do not. */
static json_int_t identify(const struct binlog_file *f)
{
	uint64_t server_id = little(f->data + MAGIC_SIZE + 5, 4);

	return (json_int_t)(server_id << 32 | str_hash((const char *)f->data + FLAGS_END, f->header_size - FLAGS_END));
}

void bookmarks_add(const struct driver_ctx *ctx, const struct binlog_file *f)
{
	char path[MY_PATH_SIZE];
	json_auto_t *all = json_load_file(my_run_path(ctx, BOOKMARKS, path), 0, NULL);
	AUTO(buf_done) struct buf position = {};

	if (all == NULL)
		all = json_array();
	gtid_format(&f->set, &position);
	json_auto_t *mark = json_pack("[IIs]", identify(f), (json_int_t)f->at, position.data);
	if (!json_equal(mark, json_array_get(all, 0))) {
		json_array_insert(all, 0, mark);
		json_array_remove(all, BOOKMARKS_MAX);
		json_dump_file(all, path, JSON_COMPACT); /* a partial file does not parse */
	}
}

/* Only forward, and not beyond `known`, which may be NULL. */
static bool move_to(struct binlog_file *f, json_t *mark, const struct gtid_set *known)
{
	AUTO(gtid_done) struct gtid_set set = {};
	json_int_t log, offset;
	const char *position;

	if (json_unpack(mark, "[IIs]", &log, &offset, &position) != 0 || log != identify(f) || (size_t)offset <= f->at ||
	    (size_t)offset > f->size)
		return false;
	if (gtid_parse(&set, position, NULL) != ERR_OK || (known != NULL && !gtid_is_within(&set, known, NULL)))
		return false;
	gtid_add_all(&f->set, &set);
	f->at = (size_t)offset;
	return true;
}

int bookmarks_pass_known(const struct driver_ctx *ctx, struct binlog_file *f, const struct gtid_set *known, struct err *e)
{
	char path[MY_PATH_SIZE];
	json_auto_t *all = json_load_file(my_run_path(ctx, BOOKMARKS, path), 0, NULL);

	for (size_t i = 0; i < json_array_size(all); i++)
		move_to(f, json_array_get(all, i), known);
	return binlog_pass_known(f, known, e);
}

bool bookmarks_skip(const struct driver_ctx *ctx, struct binlog_file *f)
{
	char path[MY_PATH_SIZE];
	json_auto_t *all = json_load_file(my_run_path(ctx, BOOKMARKS, path), 0, NULL);
	bool has_moved = false;

	for (size_t i = json_array_size(all); i-- > 0 && !has_moved;)
		has_moved = move_to(f, json_array_get(all, i), NULL);
	return has_moved;
}
