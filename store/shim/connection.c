#include "store/shim/connection.h"

#include "store/shim/bounded.h"
#include "store/shim/dqlite_hooks.h"
#include "store/shim/like.h"
#include "store/shim/search.h"

#include <stdatomic.h>
#include <stddef.h>

static atomic_int has_old_readers; /* read by patch 0015 of store/sqlite/patches */

void connection_set_old_readers(bool has_any)
{
	has_old_readers = has_any;
}

bool connection_has_old_readers(void)
{
	return has_old_readers != 0;
}

int connection_open(const char *name, sqlite3 **ret, int flags, const char *vfs)
{
	int rc = sqlite3_open_v2(name, ret, flags, vfs);

	if (rc == SQLITE_OK)
		rc = search_register(*ret);
	if (rc == SQLITE_OK)
		rc = like_register(*ret);
	return rc == SQLITE_OK ? bounded_register(*ret) : rc;
}

int hook_sqlite3_open_v2(const char *name, sqlite3 **ret, int flags, const char *vfs)
{
	int rc = connection_open(name, ret, flags, vfs);

	return rc == SQLITE_OK ? sqlite3_set_clientdata(*ret, "has_old_readers", (void *)&has_old_readers, NULL) : rc;
}
