#include "core/backup/repo_exposed.h"

#include "core/backup/repo_password.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/leader/decisions.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"
#include "core/trust/replacement.h"

#include <string.h>

/* {"repository", "id", "is_changing"}. `backup init` with another repository makes it void. */
#define ROW       "backup_exposed"
#define ID_BYTES  8
#define COMMIT_MS 5000
#define RETRY_MS  1000

static struct {
	char id[2 * ID_BYTES + 1]; /* of the row that the password is for */
	char *password;
	int64_t retry_ms;
} held;

/* NULL: the password is not exposed. Returned: json_decref. */
static json_t *read_row(void)
{
	json_t *row = json_loads(policy_row(ROW), 0, nullptr);

	if (repo_settings() != nullptr &&
	    strcmp(object_text(row, "repository"), object_text(repo_settings(), "repository")) == 0)
		return row;
	json_decref(row);
	return nullptr;
}

bool repo_is_exposed(void)
{
	json_auto_t *row = read_row();

	return row != nullptr;
}

static bool is_changing(const json_t *row)
{
	return json_is_true(json_object_get(row, "is_changing"));
}

static bool has_password(const json_t *row)
{
	return held.password != nullptr && strcmp(held.id, object_text(row, "id")) == 0;
}

const char *repo_exposed_state(void)
{
	json_auto_t *row = read_row();
	json_auto_t *change = repo_password_json();

	if (row == nullptr)
		return "";
	if (is_changing(row))
		return change != nullptr ? "changing" : "needed";
	return has_password(row) ? "changing" : "needed";
}

static int check_password(const char *password, struct err *e)
{
	json_auto_t *settings = nullptr;

	if (repo_require(e) != ERR_OK)
		return e->code;
	settings = json_deep_copy(repo_settings());
	if (password[0] == '\0' ||
	    strcmp(password, object_text(json_object_get(settings, "credentials"), "RESTIC_PASSWORD")) == 0)
		return err_set(e, ERR_INVAL,
		               "the backup repository needs a new password: set RESTIC_PASSWORD in the environment or in the "
		               "file "
		               "of --credentials");
	return repo_password_request(settings, password, e);
}

int repo_exposed_put_start(struct buf *sql, const char *password, struct err *e)
{
	bool is_on = repo_is_on(repo_context());
	json_auto_t *row = nullptr;
	char id[sizeof held.id];

	if (repo_settings() == nullptr)
		return ERR_OK;
	if (is_on && check_password(password, e) != ERR_OK)
		return e->code;
	random_hex(ID_BYTES, id);
	row = json_pack("{s:s,s:s}", "repository", object_text(repo_settings(), "repository"), "id", id);
	policy_put_json(sql, ROW, row);
	for (int node = 0; is_on && node < (int)this_node->config->nodes_count; node++) {
		const struct config_node *n = &this_node->config->nodes[node];

		if (!n->is_removed && n->role != NODE_ARBITER)
			outbox_send_object(node,
			                   json_pack("{s:s,s:s,s:s}", "t", "repo-password", "id", id, "password", password));
	}
	return ERR_OK;
}

int repo_exposed_check_repeated(const char *password, struct err *e)
{
	const json_t *credentials = json_object_get(repo_settings(), "credentials");

	if (password[0] == '\0' || !repo_is_on(repo_context()))
		return ERR_OK;
	if (held.password != nullptr && strcmp(password, held.password) == 0)
		return ERR_OK;
	if (strcmp(password, object_text(credentials, "RESTIC_PASSWORD")) == 0 ||
	    strcmp(password, object_text(json_object_get(credentials, REPO_CHANGE), "wanted")) == 0)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "a replacement is in progress, and takes no other password: use `mha-shell backup password`, or end it "
	               "with `mha-shell cert replace-ca --overlap 0` and start another");
}

static void forget_password(void)
{
	mem_free_secret(held.password);
	held.password = nullptr;
}

void repo_exposed_frame(int, const char *, const json_t *o)
{
	forget_password();
	STR_COPY(held.id, object_text(o, "id"));
	held.password = mem_strdup(object_text(o, "password"));
}

/* A password that is stored before the new key exists is exposed too. */
void repo_exposed_put_changing(struct buf *sql)
{
	json_auto_t *row = read_row();

	if (row == nullptr || replacement_step() == REPLACEMENT_RESTRICTING)
		return;
	json_object_set_new(row, "is_changing", json_true());
	policy_put_json(sql, ROW, row);
}

void repo_exposed_put_changed(struct buf *sql)
{
	json_auto_t *row = read_row();

	if (is_changing(row))
		policy_drop(sql, ROW);
}

static int put_change(struct buf *sql, struct err *e)
{
	json_auto_t *settings = nullptr;

	if (check_password(held.password, e) != ERR_OK)
		return e->code;
	settings = json_deep_copy(repo_settings());
	if (repo_password_request(settings, held.password, e) != ERR_OK)
		return e->code;
	repo_exposed_put_changing(sql);
	txn_event(sql, "info", "", "began to change the password of the backup repository");
	return repo_put_settings(sql, settings, e);
}

void repo_exposed_tick(void)
{
	json_auto_t *row = nullptr;
	struct err e = ERR_INIT;
	struct buf sql = {};

	if (held.password == nullptr || !node_is_controller() || clock_now_ms() < held.retry_ms)
		return;
	held.retry_ms = clock_now_ms() + RETRY_MS;
	row = read_row();
	if (!has_password(row) || is_changing(row) || replacement_step() == REPLACEMENT_RESTRICTING)
		return;
	txn_begin(&sql);
	if (put_change(&sql, &e) != ERR_OK) {
		log_warn("backup", "could not change the password: %s; then run `mha-shell backup password`", e.text);
		forget_password();
		buf_done(&sql);
		return;
	}
	decisions_flush();
	txn_commit(&sql, COMMIT_MS, nullptr, nullptr);
	leader_refresh("the password of the backup repository is being changed");
}
