#include "store/shim/connection.h"

#include "store/shim/bounded.h"
#include "store/shim/budget.h"
#include "store/shim/dqlite_hooks.h"
#include "store/shim/history.h"
#include "store/shim/like.h"
#include "store/shim/search.h"

int connection_open(const char *name, sqlite3 **ret, int flags, const char *vfs)
{
	int rc = sqlite3_open_v2(name, ret, flags, vfs);

	if (rc == SQLITE_OK)
		rc = search_register(*ret);
	if (rc == SQLITE_OK)
		rc = like_register(*ret);
	return rc == SQLITE_OK ? bounded_register(*ret) : rc;
}

bool connection_end_transaction(sqlite3 *db, bool wants_commit)
{
	struct budget exempt = {.is_exempt = true};
	bool is_committed = wants_commit && !budget_is_spent();

	budget_begin(&exempt);
	is_committed = is_committed && sqlite3_exec(db, "COMMIT", nullptr, nullptr, nullptr) == SQLITE_OK;
	if (!sqlite3_get_autocommit(db))
		sqlite3_exec(db, "ROLLBACK", nullptr, nullptr, nullptr);
	(void)budget_end(&exempt);
	return is_committed;
}

int hook_sqlite3_open_v2(const char *name, sqlite3 **ret, int flags, const char *vfs)
{
	TRY(connection_open(name, ret, flags, vfs));
	return history_register(*ret);
}
