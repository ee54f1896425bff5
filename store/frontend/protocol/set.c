#include "store/frontend/protocol/set.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/session/cluster.h"
#include "store/frontend/session/dialect_setting.h"
#include "store/frontend/session/exec.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/words.h"
#include "store/frontend/value/zone.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The rest as one value: quotes gone, lists with ", ". False when it is missing or too long. */
static bool read_value(struct words *c, char *dst, size_t cap)
{
	char part[SETTING_SIZE];
	size_t len = 0;

	dst[0] = '\0';
	for (; c->t.kind != TOKEN_END; words_next(c)) {
		if (token_is_symbol(&c->t, ','))
			str_copy(part, sizeof(part), ", ");
		else if (!token_value(&c->t, part, sizeof(part)))
			return false;
		if (!str_copy(dst + len, cap - len, part))
			return false;
		len += strlen(part);
	}
	return true;
}

/* INTERVAL '+08:00' [HOUR TO MINUTE] in POSIX notation, as PostgreSQL shows it. False: it is something else. */
static bool read_zone_interval(struct words c, char *dst, size_t cap)
{
	char text[16];
	const char *offset = text;

	if (!words_eat(&c, "INTERVAL") || c.t.kind != TOKEN_STRING || !token_value(&c.t, text, sizeof(text)) ||
	    strchr(text, ':') == NULL)
		return false;
	words_next(&c);
	if (c.t.kind != TOKEN_END &&
	    !(words_eat(&c, "HOUR") && words_eat(&c, "TO") && words_eat(&c, "MINUTE") && c.t.kind == TOKEN_END))
		return false;
	offset += text[0] == '+' || text[0] == '-';
	snprintf(dst, cap, "<%c%s>%c%s", text[0] == '-' ? '-' : '+', offset, text[0] == '-' ? '+' : '-', offset);
	return true;
}

static void finish(struct session *s, int rc, const struct sqlerr *e)
{
	str_copy(s->op.tag, sizeof(s->op.tag), s->op.in.st->tag);
	exec_finish(s, rc == ERR_OK ? NULL : e);
}

/* The controller's lease: '<generation> <deadline>' (store/admin/admin.h). */
static int set_lease(struct session *s, const char *value, struct sqlerr *e)
{
	uint64_t generation;
	int64_t deadline_ns;
	int used = 0;

	if (!s->is_control)
		return sqlerr_set(e, "42501", "only the control process of this node may set mha.lease");
	if (sscanf(value, "%" SCNu64 " %" SCNd64 "%n", &generation, &deadline_ns, &used) != 2 || value[used] != '\0')
		return sqlerr_set(e, "22023",
		                  "invalid value for mha.lease: expected '<generation> <deadline in ns of CLOCK_BOOTTIME>'");
	admin_set_lease(s->f->admin, generation, deadline_ns);
	return ERR_OK;
}

/* What the control process was asked for (cluster.c): longer than any setting. */
static void set_answer(struct session *s, const struct token *t)
{
	struct sqlerr e = SQLERR_INIT;
	char *value;

	if (!s->is_control) {
		finish(s, sqlerr_set(&e, "42501", "only the control process of this node may set mha.answer"), &e);
		return;
	}
	value = mem_alloc(t->len + 1);
	if (token_value(t, value, t->len + 1))
		cluster_answer(s->f, value);
	free(value);
	finish(s, ERR_OK, NULL);
}

static int set_value(struct session *s, const char *name, const char *value, bool is_local, struct sqlerr *e)
{
	bool is_reported = false;
	struct zone zone;
	int rc;

	if (strcasecmp(name, "mha.lease") == 0)
		return set_lease(s, value != NULL ? value : "", e);
	if (strcasecmp(name, SETTING_TIME_ZONE) == 0 && value != NULL && dialect_is_postgresql(s) &&
	    zone_find(value, &zone, e) != ERR_OK)
		return ERR_SQL;
	rc = settings_change(&s->settings, name, value, is_local, &is_reported, e);
	if (rc == ERR_OK && is_reported)
		msg_put_parameter_status(&s->out, settings_name(name), settings_get(&s->settings, name));
	return rc;
}

/* TRANSACTION ... and CHARACTERISTICS AS TRANSACTION ... */
static void set_transaction(struct session *s, struct words *c, bool is_default)
{
	const char *name = is_default ? "default_" SETTING_READ_ONLY : SETTING_READ_ONLY;
	const char *level = words_find_isolation(*c);
	struct sqlerr e = SQLERR_INIT;
	bool is_readonly;
	int rc = ERR_OK;

	if (words_find_access_mode(*c, &is_readonly))
		rc = set_value(s, name, is_readonly ? "on" : "off", false, &e);
	if (rc == ERR_OK && level != NULL)
		rc = set_value(s, is_default ? SETTING_DEFAULT_ISOLATION : SETTING_ISOLATION, level, false, &e);
	finish(s, rc, &e);
}

static void reset(struct session *s, struct words *c)
{
	char name[64];
	struct sqlerr e = SQLERR_INIT;

	if (token_is_word(&c->t, "ALL")) {
		settings_reset_all(&s->settings, &s->out);
		finish(s, ERR_OK, NULL);
		return;
	}
	words_read_setting(c, name, sizeof(name));
	finish(s, set_value(s, name, NULL, false, &e), &e);
}

static void warn_local(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, "25P01", "SET LOCAL can only be used in transaction blocks");
	settings_warn(&s->settings, &e, &s->out);
	s->op.mark = s->out.len;
}

void set_run(struct session *s)
{
	struct words c = words_start(s->op.in.st->sql, 1);
	char name[64], value[SETTING_SIZE];
	bool has_sign, is_local;
	struct sqlerr e = SQLERR_INIT;

	if (s->op.in.st->kind == STATEMENT_RESET) {
		reset(s, &c);
		return;
	}
	is_local = words_eat(&c, "LOCAL");
	if (!is_local && token_is_word(&c.t, "SESSION")) {
		struct words after = c;

		words_next(&after);
		if (words_eat(&after, "CHARACTERISTICS")) {
			set_transaction(s, &after, true);
			return;
		}
		if (!token_is_word(&after.t, "AUTHORIZATION"))
			c = after;
	}
	if (token_is_word(&c.t, "TRANSACTION")) {
		set_transaction(s, &c, false);
		return;
	}
	if (is_local && s->tx == TX_NONE)
		warn_local(s);
	has_sign = !token_is_word(&c.t, "TIME") && !token_is_word(&c.t, "NAMES") && !token_is_word(&c.t, "SESSION");
	words_read_setting(&c, name, sizeof(name));
	if (has_sign && !token_is_symbol(&c.t, '=') && !token_is_word(&c.t, "TO")) {
		sqlerr_set(&e, "42601", "syntax error in SET: expected SET name = value or SET name TO value");
		finish(s, ERR_SQL, &e);
		return;
	}
	if (token_is_symbol(&c.t, '=') || token_is_word(&c.t, "TO"))
		words_next(&c);
	if (strcasecmp(name, "mha.answer") == 0) {
		set_answer(s, &c.t);
		return;
	}
	if (token_is_word(&c.t, "DEFAULT") || (!has_sign && token_is_word(&c.t, "LOCAL")))
		finish(s, set_value(s, name, NULL, is_local, &e), &e);
	else if (c.t.kind == TOKEN_END ||
	         !(read_zone_interval(c, value, sizeof(value)) || read_value(&c, value, sizeof(value))))
		finish(s, sqlerr_set(&e, "22023", "the value of \"%s\" is missing or too long", name), &e);
	else
		finish(s, set_value(s, name, value, is_local, &e), &e);
}
