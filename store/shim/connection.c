#include "store/shim/connection.h"

#include "store/shim/bounded.h"
#include "store/shim/dqlite_hooks.h"
#include "store/shim/like.h"
#include "store/shim/search.h"

#include <assert.h>
#include <stdatomic.h>
#include <stddef.h>

#define EXTENSIONS_MAX 8
#define RESERVE_BYTES  ((size_t)16 << 20)
#define COMMIT_COPIES  3

typedef void (*extension_fn)(void);

static _Atomic(extension_fn) extensions[EXTENSIONS_MAX];

void connection_add_extension(extension_fn init)
{
	for (size_t i = 0; i < EXTENSIONS_MAX; i++) {
		extension_fn found = NULL;

		if (atomic_compare_exchange_strong(&extensions[i], &found, init) || found == init) {
			(void)sqlite3_auto_extension(init); /* connection_open reports a failure */
			return;
		}
	}
	assert(!"too many extensions");
}

int connection_open(const char *name, sqlite3 **ret, int flags, const char *vfs)
{
	int rc;

	*ret = NULL;
	for (size_t i = 0; i < EXTENSIONS_MAX && extensions[i] != NULL; i++) {
		rc = sqlite3_auto_extension(extensions[i]);
		if (rc != SQLITE_OK)
			return rc;
	}
	if ((flags & SQLITE_OPEN_NOMUTEX) == 0)
		flags |= SQLITE_OPEN_FULLMUTEX;
	rc = sqlite3_open_v2(name, ret, flags | SQLITE_OPEN_PRIVATECACHE, vfs);
	if (rc != SQLITE_OK)
		return rc;
	/* Not as an extension, which the application's connections would get too. */
	rc = search_register(*ret);
	if (rc == SQLITE_OK)
		rc = like_register(*ret);
	return rc == SQLITE_OK ? bounded_register(*ret) : rc;
}

bool connection_has_heap(size_t commit_bytes)
{
	sqlite3_int64 limit = sqlite3_hard_heap_limit64(-1);

	return limit <= 0 || limit - sqlite3_memory_used() >= (sqlite3_int64)(RESERVE_BYTES + COMMIT_COPIES * commit_bytes);
}

int hook_sqlite3_auto_extension(extension_fn init)
{
	connection_add_extension(init);
	return SQLITE_OK;
}

int hook_sqlite3_open_v2(const char *name, sqlite3 **ret, int flags, const char *vfs)
{
	return connection_open(name, ret, flags, vfs);
}
