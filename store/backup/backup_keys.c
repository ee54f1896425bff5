#include "store/backup/backup_keys.h"

#include "core/base/try.h"
#include "core/crypto/cipher.h"
#include "store/shim/connection.h"
#include "core/crypto/keyring.h"

#include <string.h>

/* The CA's key is not among them: a restore creates a new CA. */
static const char encrypted_sql[] =
        "SELECT substr(text, length('" CIPHER_PREFIX "') + 1) FROM (SELECT secret AS text FROM secret_alert_sink UNION ALL "
        "SELECT t.value FROM group_config, json_tree(iif(json_valid(document), document, '{}')) AS t WHERE t.key = "
        "'" CIPHER_MEMBER "') WHERE text GLOB '" CIPHER_PREFIX "*'";

int backup_keys_load(const struct config *c, struct backup_info *info, struct err *e)
{
	AUTO(keyring_done) struct keyring r = {};

	TRY(keyring_load(c, &r, e));
	keyring_format(&r, info->keys);
	return ERR_OK;
}

int backup_keys_check(const struct backup_info *info, const struct backup_db *mha, struct err *e)
{
	AUTO(keyring_done) struct keyring r = {};
	AUTO(sqlite3_finalize_local) sqlite3_stmt *st = NULL;

	/* Stores of early schema versions lack the tables. */
	if (backup_db_number(mha, "SELECT count(*) FROM sqlite_schema WHERE name IN ('secret_alert_sink', 'group_config')", 0) <
	    2)
		return ERR_OK;
	TRY(keyring_parse(&r, info->keys, e));
	(void)sqlite3_prepare_v2(mha->db, encrypted_sql, -1, &st, NULL);
	for (int step; (step = sqlite3_step(st)) != SQLITE_DONE;) {
		const char *id = step == SQLITE_ROW ? (const char *)sqlite3_column_text(st, 0) : NULL;

		if (id == NULL)
			return err_set(e, ERR_SQL, "could not list the encrypted secrets: %s", sqlite3_errmsg(mha->db));
		if (keyring_find(&r, id) == NULL)
			return err_set(e, ERR_INVAL,
			               "its secrets could not be restored: key %.*s is not in tls/" KEYRING_FILE " of node %s",
			               KEYRING_ID_LEN, id, info->node);
	}
	return ERR_OK;
}

int backup_keys_restore(const struct config *c, const struct backup_info *info, struct err *e)
{
	AUTO(keyring_done) struct keyring r = {};

	TRY(keyring_parse(&r, info->keys, e));
	if (r.count > 0)
		TRY(keyring_save(c, &r, e));
	return ERR_OK;
}
