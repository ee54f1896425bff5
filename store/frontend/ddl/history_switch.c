#include "store/frontend/ddl/history_switch.h"

#include "core/base/try.h"
#include "store/dq/names.h"
#include "store/frontend/shadow/objects.h"
#include "store/shim/history.h"

#include <string.h>

#define KB            INT64_C(1024)
#define MB            (1024 * KB)
#define DEFAULT_BYTES (16 * MB)
#define MIN_BYTES     (64 * KB)
#define MAX_BYTES     (256 * MB)

/* number { kB | MB } */
static int read_limit(struct planner *p, int64_t *ret_bytes)
{
	char digits[32] = "", *end;
	int64_t unit = KB;

	if (p->w.t.kind != TOKEN_NUMBER)
		return planner_syntax_error(p);
	(void)token_value(&p->w.t, digits, sizeof digits);
	long long count = strtoll(digits, &end, 10);
	words_next(&p->w);
	if (planner_eat(p, "MB"))
		unit = MB;
	else if (!planner_eat(p, "KB"))
		return sqlerr_set(p->e, "42601",
		                  "syntax error in the limit of a history: write it as LIMIT 512 kB or LIMIT 16 MB");
	if (*end != '\0' || count < MIN_BYTES / unit || count < 1 || count > MAX_BYTES / unit)
		return sqlerr_set(p->e, "22023", "the limit of a history must be a whole number between 64 kB and 256 MB");
	*ret_bytes = count * unit;
	return ERR_OK;
}

static int64_t limit_of(const json_t *history)
{
	struct words w = words_start(def_text(history, "sql"), 0);

	if (!words_seek(&w, "max_bytes") || !words_seek(&w, "("))
		return MAX_BYTES;
	words_next(&w);
	return strtoll(w.t.at, nullptr, 10);
}

/* SQLite reports no changes of a virtual table, and a module writes its own tables also while it commits. */
static bool belongs_to_module(const struct planner *p, const char *name)
{
	const json_t *object;

	for (size_t i = 0; (object = json_array_get(p->objects, i)) != nullptr; i++) {
		const char *owner = def_text(object, "name");
		size_t len = strlen(owner);

		if (strncasecmp(def_text(object, "sql"), "CREATE VIRTUAL", strlen("CREATE VIRTUAL")) != 0 ||
		    strncasecmp(name, owner, len) != 0)
			continue;
		if (name[len] == '\0' ||
		    str_is_one_of(name + len,
		                  "_data|_idx|_content|_docsize|_config|_segments|_segdir|_stat|_node|_parent|_rowid"))
			return true;
	}
	return false;
}

int history_switch_enable(struct planner *p, json_t *table)
{
	const char *name = def_text(table, "name"), *history = planner_format(p, HISTORY_PREFIX "%s", name);
	const json_t *present = planner_find(p, history);
	int64_t bytes = DEFAULT_BYTES;
	bool has_limit = planner_eat(p, "LIMIT");

	if (has_limit)
		TRY(read_limit(p, &bytes));
	TRY(planner_expect_end(p));
	if (p->is_rehearsal)
		return ERR_OK;
	if (strcmp(shadow_database(p->in->shadow), "config") != 0)
		return planner_refuse(p, "a history in the system database", "Use `mha-shell cluster audit`.");
	if (belongs_to_module(p, name))
		return planner_refuse(p, "a history of a virtual table", "Keep the rows in an ordinary table.");

	/* Applications repeat the statement at every start, which must not make watchers reread. */
	const char *definition = planner_format(p, HISTORY_DEFINITION, history, (long long)bytes);
	if (present != nullptr && (!has_limit || strcmp(def_text(present, "sql"), definition) == 0))
		return ERR_OK;
	p->out->deletes_history = present != nullptr && bytes < limit_of(present);
	if (present != nullptr)
		planner_step(p, "edit", def_text(present, "name"), definition);
	else
		planner_step(p, "native", definition, nullptr);
	planner_note_written(p, history);
	return ERR_OK;
}

int history_switch_disable(struct planner *p, json_t *table)
{
	const char *history = planner_format(p, HISTORY_PREFIX "%s", def_text(table, "name"));

	TRY(planner_expect_end(p));
	if (p->is_rehearsal || planner_find(p, history) == nullptr)
		return ERR_OK;
	p->out->deletes_history = true;
	planner_step(p, "run", planner_format(p, "DROP TABLE \"%w\"", history), nullptr);
	planner_note_written(p, history);
	return ERR_OK;
}

bool history_switch_is_on(const struct shadow *sh, const char *tables)
{
	AUTO(buf_done) struct buf history = {};

	for (const char *table = names_first(tables); table != nullptr; table = names_next(table)) {
		buf_clear(&history);
		buf_printf(&history, HISTORY_PREFIX "%s", table);
		if (history_table_of(table) != nullptr || objects_sql(sh, history.data)[0] != '\0')
			return true;
	}
	return false;
}

static bool is_float4(const char *definition, const char *column)
{
	json_auto_t *table = table_def_read(definition, strlen(definition));

	return table_def_type(table_def_column(table, column)).oid == OID_FLOAT4 && table_def_is_typed(table);
}

void history_switch_install(void)
{
	history_set_float4_test(is_float4);
}
