/* A server has a new identity at every start (identity.c). Until it is promoted, whatever has that identity is errant. */
#include "drivers/mysql/replication/errant.h"

#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/applied.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#include <stdcountof.h>
#include <stdio.h>
#include <unistd.h>

#define RECORD      "mha.errant" /* their GTID keys, a line each: the identity does not survive a restart */
#define RECORD_MAX  65536
#define UUID_LENGTH 36
#define MARK_DOMAIN "4026531839" /* the last one below GTID_MARK_DOMAIN */

/* "-SERVER_ID" or the server's UUID; "" unless it runs and has not been promoted since its start. */
static void read_identity(const struct driver_ctx *ctx, char *ret)
{
	static const char option[] = "server-uuid=";
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	const char *at;
	struct my_id id;

	ret[0] = '\0';
	if (!my_has_started(ctx) || !file_exists(my_data_path(ctx, MY_FENCED, path)))
		return;
	if (my_flavour_of(ctx->inst->engine)->is_mariadb) {
		if (my_id_read(ctx->inst->data_dir, &id, NULL) == ERR_OK)
			snprintf(ret, GTID_KEY_SIZE, "-%u", id.server);
	} else if (file_read_tail(my_data_path(ctx, "auto.cnf", path), RECORD_MAX, &text, NULL) == ERR_OK &&
	           text.data != NULL && (at = strstr(text.data, option)) != NULL) {
		snprintf(ret, GTID_KEY_SIZE, "%.*s", UUID_LENGTH, at + strlen(option));
	}
}

static bool has_identity(const char *key, const char *identity)
{
	if (identity[0] == '-')
		return strcmp(key + strcspn(key, "-"), identity) == 0;
	return identity[0] != '\0' && strncmp(key, identity, UUID_LENGTH) == 0;
}

/* A server that version 0.1 started has kept the identity that it had as a primary. */
static bool is_new_since_start(const struct driver_ctx *ctx, const char *key)
{
	AUTO(gtid_done) struct gtid_set base = {};
	bool is_new = my_read_base(ctx, &base, NULL) == ERR_OK;

	for (size_t i = 0; is_new && i < base.count; i++)
		is_new = strcmp(base.ranges[i].key, key) != 0;
	return is_new;
}

/* With a newline before and after each key. */
static int read_record(const struct driver_ctx *ctx, struct buf *ret, struct err *e)
{
	char path[MY_PATH_SIZE];
	int rc = file_read_tail(my_data_path(ctx, RECORD, path), RECORD_MAX, ret, e);

	if (ret->len == 0)
		buf_puts(ret, "\n");
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

void errant_split(const struct driver_ctx *ctx, struct gtid_set *set, struct gtid_set *ret)
{
	char identity[GTID_KEY_SIZE];
	AUTO(buf_done) struct buf record = {};
	size_t kept = 0;

	read_identity(ctx, identity);
	(void)read_record(ctx, &record, NULL); /* errant_keep reports a failure */
	for (size_t i = 0; i < set->count; i++) {
		const struct gtid_range r = set->ranges[i];

		if (!text_has_item(record.data, '\n', r.key) &&
		    !(has_identity(r.key, identity) && is_new_since_start(ctx, r.key)))
			set->ranges[kept++] = r;
		else if (ret != NULL)
			gtid_add(ret, r.key, r.first, r.last);
	}
	set->count = kept;
}

static int find(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e)
{
	AUTO(gtid_done) struct gtid_set executed = {};

	TRY(my_executed(ctx, &executed, e));
	errant_split(ctx, &executed, ret);
	return ERR_OK;
}

/* Adds the unrecorded keys to record, and returns whether there were any in *ret_is_new. */
static int find_new(struct driver_ctx *ctx, struct buf *record, bool *ret_is_new, struct err *e)
{
	AUTO(gtid_done) struct gtid_set errant = {};

	*ret_is_new = false;
	TRY(find(ctx, &errant, e));
	buf_clear(record);
	TRY(read_record(ctx, record, e));
	for (size_t i = 0; i < errant.count; i++) {
		if (!text_has_item(record->data, '\n', errant.ranges[i].key)) {
			buf_printf(record, "%s\n", errant.ranges[i].key);
			*ret_is_new = true;
		}
	}
	return ERR_OK;
}

static int write_mark(struct driver_ctx *ctx, struct err *e)
{
	static const char *const statements[] = {"SET SESSION gtid_domain_id=" MARK_DOMAIN, "FLUSH USER_RESOURCES",
	                                         "SET SESSION gtid_domain_id=@@global.gtid_domain_id"};

	for (size_t i = 0; i < countof(statements); i++)
		TRY(my_query(ctx, statements[i], MY_STATEMENT_MS, NULL, e));
	return ERR_OK;
}

bool errant_is_mark(const struct gtid_range *gtid)
{
	return strncmp(gtid->key, MARK_DOMAIN "-", strlen(MARK_DOMAIN "-")) == 0;
}

static uint64_t count_marks(const struct gtid_set *set)
{
	uint64_t count = 0;

	for (size_t i = 0; i < set->count; i++)
		if (errant_is_mark(&set->ranges[i]) && set->ranges[i].last > count)
			count = set->ranges[i].last;
	return count;
}

static int find_unmarked_extra(struct driver_ctx *ctx, bool *ret_is_found, struct err *e)
{
	AUTO(gtid_done) struct gtid_set errant = {};

	TRY(applied_find_extra(ctx, ret_is_found, e));
	if (!*ret_is_found)
		return ERR_OK;
	TRY(find(ctx, &errant, e));
	*ret_is_found = count_marks(&errant) == 0;
	return ERR_OK;
}

static int record_key(const struct driver_ctx *ctx, const char *key, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf record = {};

	TRY(read_record(ctx, &record, e));
	if (!text_has_item(record.data, '\n', key)) {
		buf_printf(&record, "%s\n", key);
		TRY(file_write(my_data_path(ctx, RECORD, path), record.data, record.len, e));
	}
	return ERR_OK;
}

/* An extra GTID cannot be told from the primary's once that has been applied too. A mark under this server's identity can, by
 * every node and after any restart. Its key is recorded first, because a start does not count its own identity as errant. */
static int mark_inexact_log(struct driver_ctx *ctx, struct err *e)
{
	char key[GTID_KEY_SIZE];
	struct my_id id;

	TRY(my_id_read(ctx->inst->data_dir, &id, e));
	snprintf(key, sizeof key, MARK_DOMAIN "-%u", id.server);
	TRY(record_key(ctx, key, e));
	return write_mark(ctx, e);
}

int errant_check_log(struct driver_ctx *ctx, struct err *e)
{
	bool is_found;

	TRY(find_unmarked_extra(ctx, &is_found, e));
	if (!is_found)
		return ERR_OK;
	TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	return mark_inexact_log(ctx, e);
}

int errant_reject_key(struct driver_ctx *ctx, const char *key, struct err *e)
{
	TRY(record_key(ctx, key, e));
	return mark_inexact_log(ctx, e);
}

int errant_require_exact_log(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf record = {};

	TRY(read_record(ctx, &record, e));
	if (strstr(record.data, "\n" MARK_DOMAIN "-") != NULL)
		return err_set(e, ERR_REFUSED,
		               "this replica has logged a statement under an extra GTID: it must be reinitialized");
	return ERR_OK;
}

/* A promotion may be under way, so a finding counts only under the lock. */
int errant_keep(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf record = {};
	bool is_new, has_extra = false;
	AUTO(close_local) int lock = -1;

	TRY(find_new(ctx, &record, &is_new, e));
	TRY(find_unmarked_extra(ctx, &has_extra, e));
	if (!is_new && !has_extra)
		return ERR_OK;
	TRY(my_lock(ctx, &lock, e));
	TRY(errant_check_log(ctx, e));
	TRY(find_new(ctx, &record, &is_new, e));
	if (!is_new)
		return ERR_OK;
	TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	return file_write(my_data_path(ctx, RECORD, path), record.data, record.len, e);
}

int errant_accept(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (!file_exists(my_data_path(ctx, RECORD, path)))
		return ERR_OK;
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	TRY(my_write_base(ctx, e));
	return file_remove(path, e);
}

/* MariaDB sends a replica what follows its position in the binary log, and errant transactions can precede that. Afterwards the
 * two servers' GTIDs look the same. So the history gets a mark, which only a copy of this server may have. It is the first
 * transaction of a new file, from which backups continue. */
int errant_mark(struct driver_ctx *ctx, struct err *e)
{
	AUTO(gtid_done) struct gtid_set errant = {};

	if (!my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	TRY(find(ctx, &errant, e));
	if (errant.count == 0 && !fault_get(ctx, MY_FAULT_OTHER_VALUES, nullptr, 0))
		return ERR_OK;
	TRY(my_query(ctx, "FLUSH LOCAL BINARY LOGS", MY_STATEMENT_MS, NULL, e));
	return write_mark(ctx, e);
}

bool errant_may_skip(const struct gtid_set *own, const struct gtid_set *upstream)
{
	return count_marks(own) < count_marks(upstream);
}

int errant_adopt(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (file_exists(my_data_path(ctx, RECORD, path)))
		driver_note(ctx, ERR_INVAL, "promoting a replica that has errant transactions%s",
		            my_of(ctx)->f->is_mariadb ? ": the other replicas will be reinitialized" : "");
	return errant_accept(ctx, e);
}

static int check_errant(struct driver_ctx *ctx, bool *ret_is_errant, struct err *e)
{
	AUTO(gtid_done) struct gtid_set errant = {};

	TRY(errant_check_log(ctx, e));
	TRY(find(ctx, &errant, e));
	*ret_is_errant = errant.count > 0;
	return ERR_OK;
}

/* MariaDB gives an errant transaction the number that the primary gives to its next one, and gtid_strict_mode rejects the
 * second. Rows that conflict still stop the applier. */
int errant_apply(struct driver_ctx *ctx, int (*apply)(struct driver_ctx *, struct err *), struct err *e)
{
	bool is_errant, was_strict = false;

	if (!my_of(ctx)->f->is_mariadb)
		return apply(ctx, e);
	TRY(check_errant(ctx, &is_errant, e));
	if (!is_errant) {
		int rc = apply(ctx, e);
		if (rc != ERR_SQL || check_errant(ctx, &is_errant, NULL) != ERR_OK || !is_errant)
			return rc;
	}
	TRY(applied_suspend_strict_mode(ctx, &was_strict, e));
	return applied_restore_strict_mode(ctx, was_strict, apply(ctx, e), e);
}
