/* Tables are compared in ranges that take a few hundredths of a second to read, each in snapshots of its own: the primary takes
 * one, and each replica takes one as soon as it has applied that position. Equal checksums settle the range. Unequal ones may
 * come from a write between the snapshots, so they count only if the table's writers were locked out meanwhile. Replay is never
 * paused, and all that is held belongs to a session.
 *
 * Small tables are first read in batches, with one request and one wait for replay. A batch can only pass a table: after any
 * difference or error, the table is verified alone. */
#include "drivers/dbd/verify.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/check/scan.h"
#include "drivers/common/task.h"
#include "drivers/common/work_msg.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define RANGE_MS        40
#define RANGE_MAX_MS    400
#define RANGE_ROWS      4096 /* at the start of a table */
#define RANGE_ROWS_MIN  64
#define RANGE_ROWS_MAX  (1 << 20)
#define PATIENCE_MS     60000 /* for one range, one check, or a replica to catch up */
#define ATTEMPTS_MIN    4     /* even if they take longer */
#define RETRY_MS        50    /* times the number of attempts */
#define RETRY_MAX_MS    1000
#define REPORT_MS       250
#define PROOFS          2
#define PROOFS_UNLOCKED 10 /* a table that the primary lacks cannot be locked */
#define RESTARTS_MAX    5
#define FINDINGS_MAX    20
#define LIST_ATTEMPTS   10
#define LIST_PAGE       20
#define BATCH_TABLES    64
#define SMALL_BYTES     (256 << 10)
#define FOREVER         INT64_MAX

/* One node's data. */
struct copy {
	const char *node;
	bool is_dropped;  /* from the rest of the verification */
	bool is_excluded; /* from the rest of this table */
	bool is_awaited;
	bool lacks_checks;
	bool is_named; /* in a difference of this table */
	unsigned damage_count;
	struct err final;  /* a database that does not open is waited for once, not for each table */
	struct err result; /* of this attempt */
	json_t *answer;
};

struct verify {
	struct scan scan;
	json_t *tables;

	/* The primary only. */
	struct copy copies[DBD_MAX_PEERS]; /* the first is its own */
	unsigned count;
	json_int_t seq;
	const char *name; /* of the table */
	json_t *batch;    /* the tables of a "batch" request; else NULL */
	struct buf position;
	int64_t rate, paced_ms, reported_ms, snapshots_ms, sum_ms;
	int64_t range_rows;
	json_int_t table_count, rows, bytes, total_bytes, omitted;
	json_t *findings, *failed;
	bool is_incomplete, omits_checks;
};

/* Wait between statements. A session that is in the way is closed, so that its next step fails. */
static bool idle(struct scan *s, int fd, int64_t until_ms)
{
	int rc;

	while ((rc = scan_wait(s, fd, until_ms, NULL)) == ERR_REFUSED)
		s->steps->close(s);
	return rc == ERR_OK;
}

static json_t *text_json(const char *text)
{
	AUTO(free_local) char *valid = str_utf8(text);

	return json_string(valid);
}

/* --- requests, on every node --- */

/* A listing can fail because a database is being dropped. */
static int list_own(struct verify *v, struct err *e)
{
	struct scan *s = &v->scan;
	int rc;

	v->tables = json_object();
	for (unsigned attempt = 0; (rc = s->steps->list(s, v->tables, e)) != ERR_OK && attempt < LIST_ATTEMPTS; attempt++) {
		s->steps->close(s);
		idle(s, -1, clock_now_ms() + RETRY_MAX_MS);
	}
	return rc;
}

/* Each call hands over the next few. */
static int list_tables(struct verify *v, json_t *answer, struct err *e)
{
	if (v->tables == NULL)
		TRY(list_own(v, e));
	json_t *page = json_object();
	void *first;

	while (json_object_size(page) < LIST_PAGE && (first = json_object_iter(v->tables)) != NULL) {
		json_object_set(page, json_object_iter_key(first), json_object_iter_value(first));
		json_object_del(v->tables, json_object_iter_key(first));
	}
	json_object_set_new(answer, "tables", page);
	return ERR_OK;
}

/* ERR_NOQUORUM: this replica does not keep up. */
static int reach(struct scan *s, const char *position, struct err *e)
{
	int64_t until_ms = clock_now_ms() + PATIENCE_MS;
	int rc;

	while ((rc = s->steps->reach(s, position, e)) == ERR_TIMEOUT)
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_NOQUORUM, "it did not apply the primary's position within %d s",
			               PATIENCE_MS / 1000);
	return rc;
}

static int add_sum(struct scan *s, json_t *answer, struct err *e)
{
	struct scan_sum sum = {0};
	int rc = s->steps->sum(s, &sum, e);

	json_object_set_new(answer, "digest", json_string(sum.digest));
	json_object_set_new(answer, "details", json_integer(sum.details));
	json_object_set_new(answer, "version", json_integer(sum.version));
	json_object_set_new(answer, "rows", json_integer(sum.rows));
	json_object_set_new(answer, "bytes", json_integer(sum.bytes));
	return rc;
}

static bool is_catalog(const json_t *table)
{
	return json_is_true(json_object_get(table, "catalog"));
}

static void select_table(struct scan *s, const json_t *table)
{
	STR_COPY(s->database, object_text(table, "database"));
	STR_COPY(s->table, object_text(table, "table"));
	s->from[0] = s->to[0] = '\0';
}

/* The size in the list may be outdated, so a table with more than one range is left unread. */
static int read_small_table(struct scan *s, const json_t *table, bool with_check, json_t *result, struct err *e)
{
	select_table(s, table);
	TRY(s->steps->open(s, e));
	if (!is_catalog(table))
		TRY(s->steps->bound(s, RANGE_ROWS, e));
	if (s->to[0] != '\0')
		return ERR_OK;
	if (with_check)
		TRY(s->steps->check(s, e));
	if (!is_catalog(table)) {
		TRY(s->steps->snapshot(s, e));
		TRY(add_sum(s, result, e));
	}
	json_object_set_new(result, "read", json_true());
	return ERR_OK;
}

static int read_batch(struct verify *v, const json_t *request, json_t *answer, struct err *e)
{
	const json_t *batch = json_object_get(request, "batch");
	bool with_check = json_is_true(json_object_get(request, "check"));
	json_t *results = json_array();
	int rc = ERR_OK;

	json_object_set_new(answer, "results", results);
	if (v->count == 0)
		rc = reach(&v->scan, object_text(request, "position"), e);
	for (size_t i = 0; i < json_array_size(batch) && (rc == ERR_OK || rc == ERR_NOTFOUND); i++) {
		json_array_append_new(results, json_object());
		rc = read_small_table(&v->scan, json_array_get(batch, i), with_check, json_array_get(results, i), e);
	}
	return rc;
}

static int run_request(struct verify *v, const json_t *request, json_t *answer, struct err *e)
{
	const char *op = object_text(request, "op");
	struct scan *s = &v->scan;

	select_table(s, request);
	STR_COPY(s->from, object_text(request, "lower"));
	STR_COPY(s->to, object_text(request, "upper"));
	if (strcmp(op, "list") == 0)
		return list_tables(v, answer, e);
	if (strcmp(op, "batch") == 0)
		return read_batch(v, request, answer, e);
	if (strcmp(op, "check") == 0)
		return s->steps->check(s, e);
	if (strcmp(op, "snapshot") == 0) {
		TRY(reach(s, object_text(request, "position"), e));
		TRY(s->steps->open(s, e));
		return s->steps->snapshot(s, e);
	}
	if (strcmp(op, "sum") != 0)
		return err_set(e, ERR_PROTOCOL, "unknown request \"%.40s\"", op);
	return add_sum(s, answer, e);
}

static json_t *answer_request(struct verify *v, const json_t *request)
{
	json_t *answer = json_pack("{s:I}", "seq", object_number(request, "seq"));
	struct err e = ERR_INIT;
	int rc = run_request(v, request, answer, &e);

	if (rc == ERR_OK)
		return answer;
	if (rc != ERR_NOTFOUND)
		v->scan.steps->close(&v->scan);
	json_object_set_new(answer, "rc", json_integer(rc));
	json_object_set_new(answer, "text", text_json(e.text));
	return answer;
}

/* --- reports --- */

static void report(struct verify *v, bool is_done)
{
	if (!is_done && clock_now_ms() - v->reported_ms < REPORT_MS)
		return;
	v->reported_ms = clock_now_ms();
	task_send(NULL, json_pack("{s:s,s:I,s:I,s:I,s:I,s:O,s:I,s:O,s:b,s:b,s:b}", "table", v->name, "tables", v->table_count,
	                          "rows", v->rows, "bytes", v->bytes, "total_bytes", MAX(v->bytes, v->total_bytes), "findings",
	                          v->findings, "omitted", v->omitted, "failed", v->failed, "incomplete", v->is_incomplete,
	                          "omits_checks", v->omits_checks, "done", is_done));
}

static void add_finding(struct verify *v, const struct copy *c, const char *table, const char *kind, const char *text)
{
	if (!task_has_ended())
		log_warn(v->scan.ctx->obj, "verification: node %s, table \"%s\": %s: %s", c->node, table, kind, text);
	if (json_array_size(v->findings) == FINDINGS_MAX) {
		v->omitted++;
		return;
	}
	json_array_append_new(v->findings, json_pack("{s:s,s:s,s:s,s:o}", "node", c->node, "table", table, "kind", kind, "text",
	                                             text_json(text)));
}

static void give_up(struct verify *v, struct copy *c, const char *why)
{
	add_finding(v, c, v->name, "unchecked", why);
	c->is_excluded = true;
	v->is_incomplete = true;
}

/* --- one attempt on all nodes --- */

static void take_answer(struct copy *c, json_t *answer)
{
	json_decref(c->answer);
	c->answer = answer;
	c->is_awaited = false;
	err_set(&c->result, (enum err_code)object_number(answer, "rc"), "%s", object_text(answer, "text"));
}

/* Returns early only if the lock's time is over or the task has ended. The controller ends it when a worker is lost. */
static bool await_answers(struct verify *v)
{
	for (unsigned i = 1; i < v->count; i++) {
		while (v->copies[i].is_awaited) {
			if (!idle(&v->scan, WORK_FD, FOREVER))
				return false;
			json_auto_t *answer = task_receive();

			for (struct copy *c = v->copies; c < v->copies + v->count; c++)
				if (object_number(answer, "seq") == v->seq && strcmp(object_text(answer, "from"), c->node) == 0)
					take_answer(c, json_incref(answer));
		}
	}
	return true;
}

/* Ask the nodes on which this attempt has not failed yet. Returns as await_answers. */
static bool ask(struct verify *v, const char *op, bool with_primary)
{
	const struct scan *s = &v->scan;
	json_auto_t *request = json_pack("{s:s,s:I,s:s,s:s,s:s,s:s,s:s?}", "op", op, "seq", ++v->seq, "database", s->database,
	                                 "table", s->table, "lower", s->from, "upper", s->to, "position", v->position.data);

	if (v->batch != NULL)
		json_object_update_new(request, json_pack("{s:O,s:b}", "batch", v->batch, "check", !v->copies->lacks_checks));
	for (struct copy *c = v->copies + 1; c < v->copies + v->count; c++) {
		c->is_awaited = !c->is_excluded && c->result.code == ERR_OK;
		if (c->is_awaited)
			task_send(c->node, json_copy(request));
	}
	if (with_primary && !v->copies->is_excluded && v->copies->result.code == ERR_OK) {
		int64_t since_ms = clock_now_ms();

		take_answer(v->copies, answer_request(v, request));
		v->sum_ms = clock_now_ms() - since_ms;
	}
	return await_answers(v);
}

static bool has_answered(const struct copy *c)
{
	return c->result.code == ERR_OK || c->result.code == ERR_NOTFOUND;
}

/* Records the result of a step on the primary. True: it has succeeded. */
static bool own_step(struct verify *v, int rc)
{
	v->copies->result.code = (enum err_code)rc;
	if (!has_answered(v->copies))
		v->scan.steps->close(&v->scan);
	return rc == ERR_OK;
}

static bool begin_attempt(struct verify *v, unsigned attempt)
{
	report(v, false);
	idle(&v->scan, -1, clock_now_ms() + MIN(attempt / 2 * RETRY_MS, RETRY_MAX_MS));
	for (unsigned i = 0; i < v->count; i++)
		take_answer(&v->copies[i], NULL);
	return own_step(v, v->scan.steps->open(&v->scan, &v->copies->result));
}

/* Excludes the nodes whose error is final. True: all others have answered. */
static bool settle_errors(struct verify *v, bool is_last)
{
	bool is_settled = true;

	for (struct copy *c = v->copies; c < v->copies + v->count; c++) {
		bool is_known = c->result.code == ERR_UNREACHABLE && strcmp(c->result.text, c->final.text) == 0;

		if (c->is_excluded || has_answered(c))
			continue;
		if (c->result.code == ERR_IO && ++c->damage_count >= PROOFS) {
			add_finding(v, c, v->name, "damaged", c->result.text);
			json_object_set_new(v->failed, c->node, json_true());
			c->is_excluded = true;
		} else if (c->result.code == ERR_CONFIG) {
			if (!c->lacks_checks)
				add_finding(v, c, "", "note", c->result.text);
			c->lacks_checks = c->is_excluded = true;
		} else if (c->result.code == ERR_NOQUORUM || is_last || is_known) {
			c->final = c->result;
			give_up(v, c, c->result.text);
			c->is_dropped = c->result.code == ERR_NOQUORUM;
		} else {
			is_settled = false;
		}
	}
	return is_settled;
}

static void throttle(struct verify *v, int64_t bytes)
{
	if (v->rate <= 0)
		return;
	v->paced_ms = MAX(v->paced_ms + bytes * 1000 / v->rate, clock_now_ms());
	/* Progress is reported at the start of a long pause, as soon as a report is due. */
	idle(&v->scan, -1, MIN(v->paced_ms, v->reported_ms + REPORT_MS));
	report(v, false);
	idle(&v->scan, -1, v->paced_ms);
}

/* --- rows --- */

/* On the replicas, at the primary's position. */
static bool ask_for_snapshots(struct verify *v)
{
	buf_clear(&v->position);
	if (!own_step(v, v->scan.steps->position(&v->scan, &v->position, &v->copies->result)))
		return false;
	return ask(v, "snapshot", false);
}

static bool take_snapshots(struct verify *v)
{
	int64_t since_ms = clock_now_ms();
	bool is_taken = own_step(v, v->scan.steps->snapshot(&v->scan, &v->copies->result)) && ask_for_snapshots(v);

	v->snapshots_ms = clock_now_ms() - since_ms;
	return is_taken;
}

/* True: no write to the table lies between the nodes' snapshots. */
static bool read_locked(struct verify *v)
{
	struct scan *s = &v->scan;
	bool is_exact = own_step(v, s->steps->lock(s, &v->copies->result)) && take_snapshots(v);
	bool is_summed = is_exact && s->lacks_snapshots;

	if (is_summed)
		is_exact = ask(v, "sum", true);
	if (!s->steps->unlock(s))
		is_exact = false;
	s->unlock_ms = 0;
	if (await_answers(v) && !is_summed && v->copies->result.code == ERR_OK)
		ask(v, "sum", true);
	return is_exact;
}

static bool is_same_sum(const json_t *a, const json_t *b)
{
	if (object_number(a, "version") == object_number(b, "version") &&
	    object_number(a, "details") != object_number(b, "details"))
		return false;
	return object_number(a, "rows") == object_number(b, "rows") &&
	       strcmp(object_text(a, "digest"), object_text(b, "digest")) == 0;
}

static bool is_same(const struct copy *a, const struct copy *b)
{
	if (a->result.code != ERR_OK || b->result.code != ERR_OK)
		return a->result.code == b->result.code;
	return is_same_sum(a->answer, b->answer);
}

/* How many more nodes agree with c, itself included, than disagree. ret_others gets the names of those that disagree. */
static int count_votes(const struct verify *v, const struct copy *c, struct buf *ret_others)
{
	int votes = 0;

	buf_clear(ret_others);
	for (const struct copy *other = v->copies; other < v->copies + v->count; other++) {
		if (other->is_excluded)
			continue;
		if (is_same(c, other)) {
			votes++;
		} else {
			votes--;
			buf_printf(ret_others, "%s%s", ret_others->len > 0 ? ", " : "", other->node);
		}
	}
	return votes;
}

static bool all_agree(const struct verify *v)
{
	for (unsigned i = 1; i < v->count; i++)
		if (!v->copies[i].is_excluded && !is_same(v->copies, &v->copies[i]))
			return false;
	return true;
}

/* The primary has one vote. Without a majority every node is named, and those fail whose promotion would change what clients
 * see. */
static void name_differences(struct verify *v)
{
	AUTO(buf_done) struct buf others = {};
	AUTO(buf_done) struct buf text = {};
	bool has_majority = false;

	for (struct copy *c = v->copies; c < v->copies + v->count; c++)
		if (!c->is_excluded && count_votes(v, c, &others) > 0)
			has_majority = true;
	for (struct copy *c = v->copies; c < v->copies + v->count; c++) {
		if (c->is_excluded || count_votes(v, c, &others) > 0)
			continue;
		if (has_majority || !is_same(c, v->copies))
			json_object_set_new(v->failed, c->node, json_true());
		if (c->is_named)
			continue;
		c->is_named = true;
		buf_clear(&text);
		if (c->result.code == ERR_NOTFOUND)
			buf_printf(&text, "the table is missing, but exists on %s", others.data);
		else
			buf_printf(&text, "the table differs from %s", others.data);
		if (!has_majority)
			buf_puts(&text, "; no majority shows which is right");
		add_finding(v, c, v->name, "different", text.data);
	}
}

/* Compares the range that begins at `from`, and sets `to`. False: the table was rewritten, and `from` is void. */
static bool compare_range(struct verify *v)
{
	int64_t until_ms = clock_now_ms() + PATIENCE_MS;
	struct copy *own = v->copies;
	struct scan *s = &v->scan;
	uint32_t layout = s->layout;
	unsigned proofs = 0, absences = 0;
	bool is_last = false, needs_lock = false;

	for (unsigned attempt = 0; !is_last; attempt++) {
		bool is_exact = false, with_lock = needs_lock;

		needs_lock = false;
		is_last = !with_lock && attempt >= ATTEMPTS_MIN && clock_now_ms() >= until_ms;
		s->to[0] = '\0';
		if (begin_attempt(v, attempt)) {
			own_step(v, s->steps->bound(s, v->range_rows, &own->result));
			if (s->from[0] != '\0' && s->layout != layout)
				return false;
			absences = 0;
			if (own->result.code == ERR_OK && with_lock)
				is_exact = read_locked(v);
			else if (own->result.code == ERR_OK && take_snapshots(v))
				ask(v, "sum", true);
			if (own->result.code == ERR_NOTFOUND)
				continue; /* it was dropped during this attempt */
		} else if (own->result.code == ERR_NOTFOUND) {
			if (s->steps->is_physical)
				return true;
			if (ask_for_snapshots(v)) {
				own->result.code = ERR_NOTFOUND;
				absences++;
			}
		}
		if (task_has_ended())
			return true;
		if (!settle_errors(v, is_last))
			continue;
		if (own->is_excluded || all_agree(v))
			return true;
		if ((is_exact && ++proofs >= PROOFS) || absences >= PROOFS_UNLOCKED) {
			name_differences(v);
			return true;
		}
		needs_lock = !with_lock || is_exact;
		/* A smaller range is less likely to be written to. */
		if (attempt > 0 && proofs == 0)
			v->range_rows = MAX(v->range_rows / 2, RANGE_ROWS_MIN);
	}
	for (struct copy *c = own + 1; c < v->copies + v->count; c++)
		if (!c->is_excluded && !is_same(c, own))
			give_up(v, c,
			        "its checksum differs from the primary's, but writes may be the cause: a long transaction or "
			        "replication lag prevented a comparison at one position");
	return true;
}

/* The time of a small range is mostly overhead, and no reason to keep it small. Where replicas are slow to take their
 * snapshots, ranges are longer, unless they may have to be read under the lock. */
static void resize_range(struct verify *v, int64_t bytes)
{
	int64_t goal_ms = RANGE_MS;
	bool is_slow;

	if (!v->scan.lacks_snapshots)
		goal_ms = MIN(MAX(RANGE_MS, 8 * v->snapshots_ms), RANGE_MAX_MS);
	is_slow = v->sum_ms > 2 * goal_ms && v->range_rows > RANGE_ROWS;
	if (is_slow || (v->rate > 0 && bytes > v->rate / 2))
		v->range_rows = MAX(v->range_rows / 2, RANGE_ROWS_MIN);
	else if (v->sum_ms < goal_ms || v->range_rows < RANGE_ROWS)
		v->range_rows = MIN(v->range_rows * 2, RANGE_ROWS_MAX);
}

static void compare_table(struct verify *v, int64_t table_bytes)
{
	int64_t rows_before = v->rows, bytes_before = v->bytes;
	struct copy *own = v->copies;
	struct scan *s = &v->scan;
	unsigned restarts = 0;

	v->range_rows = RANGE_ROWS;
	s->from[0] = '\0';
	while (!own->is_excluded && !task_has_ended()) {
		int64_t bytes;

		if (!compare_range(v)) {
			s->from[0] = '\0';
			v->rows = rows_before;
			if (++restarts > RESTARTS_MAX)
				give_up(v, own, "the table was rewritten repeatedly while it was being compared");
			continue;
		}
		bytes = object_number(own->answer, "bytes");
		v->rows += object_number(own->answer, "rows");
		v->bytes = MIN(v->bytes + bytes, bytes_before + table_bytes);
		throttle(v, bytes);
		if (s->to[0] == '\0')
			break;
		memcpy(s->from, s->to, sizeof s->from);
		resize_range(v, bytes);
	}
	v->bytes = bytes_before + table_bytes;
	v->table_count++;
}

/* --- pages and indexes --- */

static void check_table(struct verify *v)
{
	int64_t until_ms = clock_now_ms() + PATIENCE_MS;
	struct copy *own = v->copies;
	struct scan *s = &v->scan;

	for (unsigned attempt = 0; !task_has_ended(); attempt++) {
		if (begin_attempt(v, attempt) && s->steps->prepare_check != NULL)
			own_step(v, s->steps->prepare_check(s, &own->result));
		if (own->result.code == ERR_OK && ask_for_snapshots(v) && ask(v, "check", true)) {
			for (struct copy *c = v->copies; c < v->copies + v->count; c++)
				if (has_answered(c))
					c->is_excluded = true;
		} else if (own->is_excluded && own->damage_count < PROOFS) {
			own->is_excluded = false; /* its error keeps the replicas from being checked */
		}
		if (settle_errors(v, attempt >= ATTEMPTS_MIN && clock_now_ms() >= until_ms))
			return;
	}
}

/* --- the whole group --- */

/* The tables of all nodes. */
static void gather_tables(struct verify *v)
{
	struct copy *own = v->copies;
	bool has_more = !v->scan.steps->is_physical;

	if (!own_step(v, list_own(v, &own->result)))
		give_up(v, own, own->result.text);
	while (has_more && ask(v, "list", false)) {
		has_more = false;
		for (struct copy *c = v->copies + 1; c < v->copies + v->count; c++) {
			json_t *page = json_object_get(c->answer, "tables");

			json_object_update_missing(v->tables, page);
			if (json_object_size(page) > 0)
				has_more = true;
		}
		settle_errors(v, true);
	}
}

static void begin_table(struct verify *v, const json_t *table)
{
	v->name = object_text(table, "name");
	select_table(&v->scan, table);
	for (struct copy *c = v->copies; c < v->copies + v->count; c++) {
		c->is_excluded = c->is_dropped;
		c->is_named = false;
		c->damage_count = 0;
	}
}

static void verify_table(struct verify *v, const json_t *table)
{
	begin_table(v, table);
	/* The checks come first, because a server may answer one by repairing the table, and lose rows. */
	if (!v->copies->lacks_checks)
		check_table(v);
	for (struct copy *c = v->copies; c < v->copies + v->count; c++)
		c->is_excluded = c->is_dropped || c->damage_count >= PROOFS;
	if (!is_catalog(table))
		compare_table(v, object_number(table, "bytes"));
	if (!v->copies->lacks_checks)
		throttle(v, object_number(table, "bytes"));
}

static bool has_passed(const struct verify *v, size_t index)
{
	const json_t *own = json_array_get(json_object_get(v->copies->answer, "results"), index);

	for (const struct copy *c = v->copies; c < v->copies + v->count; c++) {
		const json_t *result = json_array_get(json_object_get(c->answer, "results"), index);

		if (!c->is_dropped && !(json_is_true(json_object_get(result, "read")) && is_same_sum(own, result)))
			return false;
	}
	return true;
}

/* Removes the tables that pass. */
static void verify_batch(struct verify *v, json_t *batch)
{
	struct copy *own = v->copies;
	struct scan *s = &v->scan;

	begin_table(v, json_array_get(batch, 0));
	if (begin_attempt(v, 0) && !own->lacks_checks && s->steps->prepare_check != NULL)
		own_step(v, s->steps->prepare_check(s, &own->result));
	buf_clear(&v->position);
	if (own->result.code != ERR_OK || !own_step(v, s->steps->position(s, &v->position, &own->result)))
		return;
	v->batch = batch;
	ask(v, "batch", true);
	v->batch = NULL;
	for (size_t i = json_array_size(batch); i-- > 0;) {
		const json_t *result = json_array_get(json_object_get(own->answer, "results"), i);
		const json_t *table = json_array_get(batch, i);

		if (!has_passed(v, i))
			continue;
		if (!is_catalog(table)) {
			v->table_count++;
			v->rows += object_number(result, "rows");
			v->bytes += object_number(table, "bytes");
		}
		throttle(v, object_number(result, "bytes") + object_number(table, "bytes"));
		json_array_remove(batch, i);
	}
}

/* Takes the next table, or several small ones of one database. Returned: json_decref. */
static json_t *take_tables(const struct verify *v, void **next)
{
	const char *database = object_text(json_object_iter_value(*next), "database");
	json_t *tables = json_array();
	int64_t bytes = 0;

	while (*next != NULL && json_array_size(tables) < BATCH_TABLES) {
		json_t *table = json_object_iter_value(*next);
		bool is_small;

		bytes += object_number(table, "bytes");
		is_small = object_number(table, "bytes") <= SMALL_BYTES && (v->rate <= 0 || bytes <= v->rate / 2);
		if (json_array_size(tables) > 0 && (!is_small || strcmp(object_text(table, "database"), database) != 0))
			break;
		json_array_append(tables, table);
		*next = json_object_iter_next(v->tables, *next);
		if (!is_small)
			break;
	}
	return tables;
}

static void lead(struct verify *v, const json_t *order)
{
	const json_t *replicas = json_object_get(order, "replicas");
	const char *key;
	json_t *table;

	v->copies[v->count++].node = v->scan.ctx->cfg->node;
	for (size_t i = 0; json_is_string(json_array_get(replicas, i)) && v->count < DBD_MAX_PEERS; i++)
		v->copies[v->count++].node = json_string_value(json_array_get(replicas, i));
	v->rate = object_number(order, "rate");
	v->omits_checks = json_is_true(json_object_get(order, "periodic")) && v->scan.steps->check_may_block;
	v->copies->lacks_checks = v->omits_checks;
	v->paced_ms = clock_now_ms();
	v->findings = json_array();
	v->failed = json_object();
	v->name = "";
	gather_tables(v);
	json_object_foreach(v->tables, key, table)
		v->total_bytes += object_number(table, "bytes");
	for (void *next = json_object_iter(v->tables); next != NULL && !task_has_ended();) {
		json_auto_t *tables = take_tables(v, &next);

		if (json_array_size(tables) > 1)
			verify_batch(v, tables);
		for (size_t i = 0; i < json_array_size(tables) && !task_has_ended(); i++)
			verify_table(v, json_array_get(tables, i));
	}
	v->scan.steps->close(&v->scan);
	v->name = "";
	report(v, true);
	for (unsigned i = 0; i < v->count; i++)
		json_decref(v->copies[i].answer);
	json_decref(v->findings);
	json_decref(v->failed);
	buf_done(&v->position);
}

void verify_serve(struct driver_ctx *ctx)
{
	struct verify v = {.scan = {.ctx = ctx, .steps = ctx->driver->scan}};
	struct scan *s = &v.scan;

	if (s->steps == NULL)
		return;
	s->own = mem_alloc(s->steps->own_size);
	while (idle(s, WORK_FD, FOREVER)) {
		json_auto_t *request = task_receive();

		if (v.count == 0 && strcmp(object_text(request, "op"), "verify") == 0)
			lead(&v, request);
		else if (v.count == 0 && request != NULL)
			task_send(object_text(request, "from"), answer_request(&v, request));
	}
	s->steps->close(s);
	json_decref(v.tables);
	free(s->own);
}
