#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/units.h"
#include "shell/client/api.h"
#include "shell/term/interrupt.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"
#include "shell/term/time_text.h"
#include "shell/term/text.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define LONG_POLL_SECONDS 25
#define PAGE_EVENTS       1000
#define RETRY_SECONDS     1
#define READ_TIMEOUT_MS   10000 /* events are read from the store, which may have to wait for its lease */

static enum cell_colour colour_of_severity(const char *severity)
{
	if (severity != NULL && strcmp(severity, "critical") == 0)
		return COLOUR_BAD;
	return severity != NULL && strcmp(severity, "warning") == 0 ? COLOUR_WARN : COLOUR_NONE;
}

/* Widths stay the same from one batch of --follow to the next. */
static void fill_table(struct table *t, const json_t *events)
{
	const json_t *event;
	const char *severity, *at;
	char text[32], local[40];
	size_t i;

	table_column(t, "id", true, 5);
	table_column(t, "time", false, 23);
	table_column(t, "severity", false, 8);
	table_column(t, "group", false, 8);
	table_column(t, "epoch", true, 5);
	table_column(t, "event", false, 0);
	json_array_foreach(events, i, event)
	{
		table_cell(t, api_text(event, "id", text));
		at = api_text(event, "at", text);
		table_cell(t, at != NULL ? text_local_time(at, local) : NULL);
		severity = api_text(event, "severity", text);
		table_cell_coloured(t, severity, colour_of_severity(severity));
		table_cell(t, api_text(event, "group", text));
		table_cell(t, api_text(event, "epoch", text));
		table_cell(t, api_text(event, "text", text));
	}
}

/* A batch of events. With --follow JSON is one event per line, so that each can be read as it comes. */
static void print_events(struct shell *sh, const json_t *reply, bool is_first, bool is_following)
{
	static const char *const keys[] = {"id", "at", "severity", "group", "epoch", "generation", "rule", "text", NULL};
	const json_t *events = json_object_get(reply, "events"), *event;
	struct out lines = sh->out;
	struct table t;
	size_t i;

	if (sh->out.format == OUT_JSON && !is_following) {
		out_json(&sh->out, reply);
	} else if (sh->out.format == OUT_JSON) {
		lines.is_terminal = false;
		json_array_foreach(events, i, event) out_json(&lines, event);
	} else if (sh->out.format == OUT_CSV) {
		states_log_csv(&sh->out, events, keys, is_first);
	} else {
		table_init(&t);
		fill_table(&t, events);
		if (is_first)
			table_print(&t, &sh->out, TABLE_PLAIN, 0);
		else
			table_print_rows(&t, &sh->out, TABLE_PLAIN, 0);
		table_done(&t);
	}
	fflush(sh->out.stream);
}

static int64_t last_id(const json_t *reply, int64_t before)
{
	const json_t *event;
	int64_t id;
	size_t i;

	json_array_foreach(json_object_get(reply, "events"), i, event)
	{
		id = api_int(event, "id", 0);
		if (id > before)
			before = id;
	}
	return before;
}

/* Wait for events after `last` and print them until interrupted. A lost connection is said once and tried again: following a
 * failover means that the node one asks may be the one that fails. */
static int follow(struct shell *sh, const struct options *o, int64_t last, int64_t since_ms, struct err *e)
{
	char path[128];
	struct api_call c = {.path = path, .timeout_ms = LONG_POLL_SECONDS * 1000 + READ_TIMEOUT_MS};
	bool is_lost = false;
	json_t *reply;
	int rc;

	for (;;) {
		snprintf(path, sizeof path, "/v1/events?after=%" PRId64 "&limit=%u&wait=%d", last, o->limit, LONG_POLL_SECONDS);
		if (since_ms != 0)
			snprintf(path + strlen(path), sizeof path - strlen(path), "&since=%" PRId64, since_ms);
		rc = api_call(sh, &c, &reply, e);
		if (rc == ERR_OK) {
			if (is_lost)
				shell_say("reconnected");
			is_lost = false;
			if (json_array_size(json_object_get(reply, "events")) > 0)
				print_events(sh, reply, false, true);
			last = last_id(reply, last);
			json_decref(reply);
			if (ferror(sh->out.stream))
				return err_set(e, ERR_IO, "cannot write to standard output");
			continue;
		}
		if (interrupt_is_set() || (rc != ERR_UNREACHABLE && rc != ERR_NOQUORUM))
			return interrupt_is_set() ? ERR_OK : rc;
		if (!is_lost)
			shell_say("waiting for a node to respond: %s", e->text);
		is_lost = true;
		sleep(RETRY_SECONDS);
	}
}

/* A bare duration, such as 2h, means so long ago, and a date alone means the beginning of that day. */
static int parse_since(const char *text, int64_t *ret_ms, struct err *e)
{
	char midnight[32];
	uint64_t ago_ms;

	if (text[strspn(text, "0123456789")] != '\0' && units_ms(text, &ago_ms)) {
		*ret_ms = clock_wall_ms() - (int64_t)ago_ms;
	} else if (time_text_parse_past(text, clock_wall_ms(), ret_ms, e) != ERR_OK) {
		snprintf(midnight, sizeof midnight, "%.20s 00:00", text);
		if (time_text_parse_past(midnight, clock_wall_ms(), ret_ms, NULL) != ERR_OK)
			return err_wrap(e, "--since");
	}
	*ret_ms = MAX(*ret_ms, 0);
	return ERR_OK;
}

/* Oldest first, and all of them unless --limit is given. *ret is returned, also after a failure. */
static int read_since(struct shell *sh, const struct options *o, int64_t since_ms, json_t **ret, struct err *e)
{
	bool is_limited = (o->given & OPT_LIMIT) != 0;
	char path[128];
	struct api_call c = {.path = path, .timeout_ms = READ_TIMEOUT_MS};
	int rc = ERR_OK;

	while (rc == ERR_OK) {
		json_auto_t *page = NULL;

		snprintf(path, sizeof path, "/v1/events?after=%" PRId64 "&since=%" PRId64 "&limit=%u",
		         last_id(*ret, (int64_t)o->after), since_ms, is_limited ? o->limit : PAGE_EVENTS);
		rc = api_call(sh, &c, &page, e);
		if (*ret == NULL)
			*ret = json_incref(page);
		else
			json_array_extend(json_object_get(*ret, "events"), json_object_get(page, "events"));
		if (is_limited || json_array_size(json_object_get(page, "events")) < PAGE_EVENTS)
			break;
	}
	return rc;
}

int cluster_events(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char path[96];
	struct api_call c = {.path = path, .timeout_ms = READ_TIMEOUT_MS};
	json_auto_t *reply = NULL;
	int64_t last, since_ms = 0;
	int rc;

	(void)args;
	if ((o->given & OPT_SINCE) != 0 && parse_since(o->since, &since_ms, e) != ERR_OK)
		return e->code;
	if ((o->given & OPT_AFTER) != 0)
		snprintf(path, sizeof path, "/v1/events?after=%" PRIu64 "&limit=%u", o->after, o->limit);
	else
		snprintf(path, sizeof path, "/v1/events?limit=%u", o->limit);
	if ((o->given & OPT_SINCE) != 0)
		rc = read_since(sh, o, since_ms, &reply, e);
	else
		rc = api_call(sh, &c, &reply, e);
	if (rc != ERR_OK)
		return rc;
	print_events(sh, reply, true, o->follow);
	last = last_id(reply, (int64_t)o->after);
	return o->follow ? follow(sh, o, last, since_ms, e) : ERR_OK;
}
