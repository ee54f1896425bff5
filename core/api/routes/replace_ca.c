/* POST /v1/certs/replace-ca only records the request; core/trust/replacement.c carries it out. */
#include "core/api/routes/handlers.h"

#include "core/backup/repo_exposed.h"
#include "core/base/try.h"
#include "core/leader/decisions.h"
#include "core/leader/leadership.h"
#include "core/records/txn.h"
#include "core/trust/replacement.h"

#include <stdio.h>

#define OVERLAP_MAX_S (90 * 86400)

/* The names of what the cluster cannot change by itself. */
static const char others_sql[] =
        "SELECT json_object('groups', (SELECT json_group_array(name) FROM db_group), "
        "'users', (SELECT json_group_array(name) FROM secret_role WHERE verifier <> ''), "
        "'webhooks', (SELECT json_group_array(name) FROM secret_alert_sink WHERE secret <> ''), "
        "'tokens', (SELECT json_group_array(name) FROM secret_token), "
        "'admins', (SELECT json_group_array(DISTINCT name) FROM certificate WHERE kind = 'admin' AND revoked_at = 0), "
        "'repositories', (SELECT json_group_array(json_extract(value, '$.repository')) FROM policy WHERE name = 'backup'))";

static void recorded_cb(void *request, const struct err *e, const char *result)
{
	if (e->code == ERR_OK)
		api_json(request, 200, json_pack("{s:o?}", "others", json_loads(result, 0, nullptr)));
	else
		api_error(request, e->code, e->text, "see `mha-shell cert show`");
}

static int put_request(struct buf *sql, const json_t *body, struct err *e)
{
	const json_t *overlap = json_object_get(body, "overlap_s");
	int64_t overlap_s = json_integer_value(overlap);

	if (replacement_is_running())
		TRY(repo_exposed_check_repeated(object_text(body, "password"), e));
	if (replacement_is_running() && overlap == nullptr)
		return ERR_OK;
	if (!json_is_integer(overlap) || overlap_s < 0 || overlap_s > OVERLAP_MAX_S)
		return err_set(e, ERR_INVAL, "overlap_s must be between 0 and %d seconds", OVERLAP_MAX_S);
	if (replacement_is_running())
		return replacement_put_overlap(sql, overlap_s * 1000, e);
	TRY(replacement_put_start(sql, overlap_s * 1000, e));
	return repo_exposed_put_start(sql, object_text(body, "password"), e);
}

void api_certs_replace_ca(struct http_request *r, const json_t *body)
{
	struct err e = ERR_INIT;
	struct buf sql = {};
	char event[160];

	txn_begin(&sql);
	if (put_request(&sql, body, &e) != ERR_OK) {
		api_error(r, e.code, e.text, "nothing was changed");
		buf_done(&sql);
		return;
	}
	snprintf(event, sizeof event, "%s to replace the cluster's keys, requested by %.40s",
	         replacement_is_running() ? "continuing" : "began", http_name(r));
	decisions_flush();
	txn_submit(&sql, "", event, others_sql, recorded_cb, r);
	leader_refresh("the cluster's keys are being replaced");
}
