/* Reading a group's configuration and its history. */
#include "core/api/routes/handlers.h"

#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/jobs/group_config.h"
#include "core/jobs/group_doc.h"
#include "core/records/records.h"
#include "core/records/group_secrets.h"

#include <inttypes.h>
#include <stdlib.h>

#define READ_MS 3000

struct reading {
	struct http_request *http;
	char group[NAME_SIZE];
	uint64_t from, to; /* diff; config: to; 0: not said */
};

static void begin_reading(struct http_request *r, const struct group_record *group, void (*get)(struct reading *g))
{
	struct reading *g = mem_alloc(sizeof *g);

	g->http = r;
	str_copy(g->group, sizeof g->group, group->name);
	if (api_query_number(r, "from", INT64_MAX, &g->from) && api_query_number(r, "to", INT64_MAX, &g->to))
		get(g);
	else
		free(g);
}

/* A row of version, at, who, summary. */
static json_t *version_json(const PGresult *res, int row)
{
	char when[32];

	return json_pack("{s:I,s:s,s:o,s:o}", "number", (json_int_t)records_number(res, row, 0), "at",
	                 clock_format_wall(records_number(res, row, 1), when), "who", api_text(PQgetvalue(res, row, 2)), "text",
	                 api_text(PQgetvalue(res, row, 3)));
}

static void refuse_version(struct http_request *r, const char *group, uint64_t number)
{
	api_errorf(r, ERR_NOTFOUND, "`mha-shell group history GROUP` lists the versions",
	           "group %s has no configuration version %" PRIu64, group, number);
}

static void config_read(void *arg, const struct store_answer *got)
{
	struct reading *g = arg;
	struct err e = ERR_INIT;
	json_t *o, *doc = NULL;

	if (!api_has_answer(g->http, got)) {
		free(g);
		return;
	}
	if (PQntuples(got->res) == 0 && g->to != 0) {
		refuse_version(g->http, g->group, g->to);
	} else if (PQntuples(got->res) == 0) {
		api_json(g->http, 200, json_pack("{s:s,s:i,s:{}}", "group", g->group, "number", 0, "config"));
	} else if (group_secrets_decrypt(g->group, PQgetvalue(got->res, 0, 4), &doc, &e) != ERR_OK) {
		api_error(g->http, e.code, e.text, NULL);
	} else {
		o = version_json(got->res, 0);
		json_object_set_new(o, "group", json_string(g->group));
		json_object_set_new(o, "config", doc);
		api_json(g->http, 200, o);
	}
	free(g);
}

static void get_config(struct reading *g)
{
	records_query(sql_bind("SELECT version, at, who, summary, document FROM group_config WHERE group_name = ? AND (version "
	                       "= ? OR ? = 0) ORDER BY version DESC LIMIT 1",
	                       g->group, g->to, g->to),
	              READ_MS, config_read, g);
}

static void history_read(void *arg, const struct store_answer *got)
{
	struct reading *g = arg;
	json_t *list;
	int row;

	if (api_has_answer(g->http, got)) {
		list = json_array();
		for (row = 0; row < PQntuples(got->res); row++)
			json_array_append_new(list, version_json(got->res, row));
		api_json(g->http, 200, json_pack("{s:s,s:o}", "group", g->group, "versions", list));
	}
	free(g);
}

static void get_history(struct reading *g)
{
	records_query(sql_bind("SELECT version, at, who, summary FROM group_config WHERE group_name = ? ORDER BY version DESC",
	                       g->group),
	              READ_MS, history_read, g);
}

/* The document of a version; version 0 was empty. NULL: the request has been answered with an error. */
static json_t *document_of(const struct reading *g, const PGresult *res, uint64_t version)
{
	const char *stored = version == 0 ? "{}" : NULL;
	struct err e = ERR_INIT;
	json_t *doc = NULL;

	for (int row = 0; row < PQntuples(res); row++)
		if ((uint64_t)records_number(res, row, 0) == version)
			stored = PQgetvalue(res, row, 1);
	if (stored == NULL)
		refuse_version(g->http, g->group, version);
	else if (group_secrets_decrypt(g->group, stored, &doc, &e) != ERR_OK)
		api_error(g->http, e.code, e.text, NULL);
	return doc;
}

static void diff_read(void *arg, const struct store_answer *got)
{
	struct reading *g = arg;

	if (!api_has_answer(g->http, got)) {
		free(g);
		return;
	}

	json_auto_t *from = document_of(g, got->res, g->from);
	json_auto_t *to = from != NULL ? document_of(g, got->res, g->to) : NULL;

	if (to != NULL)
		api_json(g->http, 200,
		         json_pack("{s:s,s:I,s:I,s:o}", "group", g->group, "from", (json_int_t)g->from, "to", (json_int_t)g->to,
		                   "changes", group_doc_diff(from, to)));
	free(g);
}

/* Not said: what the newest version changed. */
static void get_diff(struct reading *g)
{
	if (g->to == 0)
		g->to = group_configs_version(g->group);
	if (http_query(g->http, "from") == NULL && g->to > 0)
		g->from = g->to - 1;
	records_query(sql_bind("SELECT version, document FROM group_config WHERE group_name = ? AND version IN (?, ?)",
	                       g->group, g->from, g->to),
	              READ_MS, diff_read, g);
}

void api_group_config(struct http_request *r, const struct group_record *g)
{
	begin_reading(r, g, get_config);
}

void api_group_history(struct http_request *r, const struct group_record *g)
{
	begin_reading(r, g, get_history);
}

void api_group_diff(struct http_request *r, const struct group_record *g)
{
	begin_reading(r, g, get_diff);
}
