#include "store/frontend/statement/infer.h"

#include "store/frontend/pg/types.h"
#include "store/frontend/text/token_step.h"

#define DEPTH_MAX       2
#define STEPS_PER_PARAM 3
#define COLUMNS_MAX     2000 /* of a table, in SQLite */

/* --- INSERT --- */

/* The types of the columns that the rows of an INSERT fill; their number, 0 when it cannot be told. */
static size_t target_columns(struct expr *x, uint32_t *oids)
{
	static const struct token excluded = {TOKEN_WORD, "excluded", 8}; /* names the target wherever it stands */
	struct token table = x->w.t;
	struct shadow_info info;
	size_t count = 0;

	for (words_next(&x->w); token_is_symbol(&x->w.t, '.'); words_next(&x->w)) {
		words_next(&x->w);
		table = x->w.t;
	}
	if (token_is_word(&x->w.t, "AS")) {
		words_next(&x->w);
		words_next(&x->w);
	}
	if (token_is_symbol(&x->w.t, '(')) {
		while (!token_is_symbol(&x->w.t, ')') && x->w.t.kind != TOKEN_END && count < COLUMNS_MAX) {
			words_next(&x->w);
			oids[count++] = scope_column(x->sc, &excluded, &x->w.t);
			words_next(&x->w);
		}
		words_next(&x->w);
	} else if (scope_table_columns(x->sc, &table, &info)) {
		for (size_t i = 0; i < info.column_count && count < COLUMNS_MAX; i++)
			if (!scope_is_generated(x->sc, &table, info.columns[i].name))
				oids[count++] = scope_observed_type(x->sc, &table, info.columns[i].name, info.columns[i].oid);
		shadow_info_done(&info);
	}
	return count;
}

static void assign(struct expr *x, const struct operand *value, uint32_t oid)
{
	expr_tell(x, value, oid);
	expr_report(x, (struct expr_event){.kind = EXPR_ASSIGNMENT, .left = value, .oid = oid});
}

/* From behind VALUES ( or SELECT: the items in their order. */
static void fill_columns(struct expr *x, const uint32_t *oids, size_t count)
{
	size_t i;

	for (i = 0;; i++, words_next(&x->w)) {
		struct operand o = expr_read(x);

		if (i < count)
			assign(x, &o, oids[i]);
		if (!token_is_symbol(&x->w.t, ','))
			return;
	}
}

/* x->w.t is the table's name. */
static void read_insert(struct expr *x)
{
	uint32_t oids[COLUMNS_MAX];
	size_t count = target_columns(x, oids);

	if (token_is_word(&x->w.t, "SELECT")) {
		words_next(&x->w);
		fill_columns(x, oids, count);
	}
	if (!token_is_word(&x->w.t, "VALUES"))
		return;
	do {
		words_next(&x->w);
		if (!token_is_symbol(&x->w.t, '('))
			return;
		words_next(&x->w);
		fill_columns(x, oids, count);
		if (token_is_symbol(&x->w.t, ')'))
			words_next(&x->w);
	} while (token_is_symbol(&x->w.t, ','));
}

/* --- the rest --- */

/* SET a = x, b = y */
static void read_set(struct expr *x)
{
	static const struct token alone = {TOKEN_END, "", 0};

	do {
		struct token name = token_after(&x->w.t, x->w.end), sign = token_after(&name, x->w.end);
		struct operand value;

		x->w.t = name;
		if (!token_is_name(&name) || !token_is_symbol(&sign, '='))
			return;
		x->w.t = token_after(&sign, x->w.end);
		value = expr_read(x);
		assign(x, &value, scope_column(x->sc, &alone, &name));
	} while (token_is_symbol(&x->w.t, ','));
}

/* LIMIT a [OFFSET b], LIMIT b, a */
static void read_limit(struct expr *x)
{
	do {
		struct operand o;

		words_next(&x->w);
		o = expr_read(x);
		expr_tell(x, &o, OID_INT8);
	} while (token_is_symbol(&x->w.t, ',') || token_is_word(&x->w.t, "OFFSET"));
}

/* Whatever is no expression is stepped over, token by token. */
static void read_all(struct expr *x)
{
	while (x->w.t.kind != TOKEN_END && x->sc->steps > 0) {
		const char *at = x->w.t.at;

		if (token_is_word(&x->w.t, "INTO")) {
			words_next(&x->w);
			read_insert(x);
		} else if (token_is_word(&x->w.t, "SET")) {
			read_set(x);
		} else if (token_is_word(&x->w.t, "LIMIT")) {
			read_limit(x);
		} else {
			(void)expr_read(x);
		}
		if (x->w.t.at == at)
			words_next(&x->w);
	}
}

void infer_range(const struct expr *x, const char *from, const char *to)
{
	struct expr inner;

	expr_init(&inner, x->sc, from, to, x->params);
	read_all(&inner);
}

void infer_params(struct shadow *sh, const char *sql, size_t len, uint32_t *oids)
{
	struct scope sc;
	struct expr x;

	scope_init(&sc, sh, sql, len, DEPTH_MAX);
	for (size_t i = 0, found = 0; i < len && found < TOKEN_MAX_PARAMS; i++) {
		found += sql[i] == '?';
		sc.steps += sql[i] == '?' ? STEPS_PER_PARAM : 0;
	}
	expr_init(&x, &sc, sql, sql + len, oids);
	read_all(&x);
	scope_done(&sc);
}
