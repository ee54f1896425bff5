#include "store/shim/sqlite_version.h"

#include <sqlite3.h>
#include <string.h>

#define OLDEST_SQLITE "3.38"

int sqlite_version_check(struct err *e)
{
	if (strverscmp(sqlite3_libversion(), OLDEST_SQLITE) < 0)
		return err_set(e, ERR_INVAL, "SQLite " OLDEST_SQLITE " or later is required; the loaded libsqlite3 is %s",
		               sqlite3_libversion());
	return ERR_OK;
}
