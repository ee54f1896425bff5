#include "store/shim/memory_limit.h"

#include <sqlite3.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define LIMIT_BYTES ((int64_t)512 << 20)
#define READS_BYTES ((int64_t)1 << 30)
#define SHARE_BYTES ((int64_t)4 << 20) /* a read has so much to itself, and reserves more in such steps */

const char memory_limit_text[] = "the statement exceeds the memory limit of 512 MB, or of 1 GB for all running reads";

static sqlite3_mem_methods inner;
static atomic_int shares_taken;

static _Thread_local struct {
	bool is_active, is_read, has_refused;
	int shares;
	int64_t bytes; /* allocated less freed, since the beginning */
} budget;

static bool reserve(int64_t total_bytes)
{
	int more = (int)(total_bytes / SHARE_BYTES) - budget.shares;

	if (!budget.is_read || more <= 0)
		return true;
	if (atomic_fetch_add(&shares_taken, more) + more > READS_BYTES / SHARE_BYTES) {
		atomic_fetch_sub(&shares_taken, more);
		return false;
	}
	budget.shares += more;
	return true;
}

static bool may_grow(int64_t bytes)
{
	if (!budget.is_active)
		return true;
	if (bytes > 0 && (budget.bytes + bytes > LIMIT_BYTES || !reserve(budget.bytes + bytes))) {
		budget.has_refused = true;
		return false;
	}
	budget.bytes += bytes;
	return true;
}

static void *allocate(int bytes)
{
	return may_grow(bytes) ? inner.xMalloc(bytes) : NULL;
}

static void *resize(void *p, int bytes)
{
	return may_grow((int64_t)bytes - inner.xSize(p)) ? inner.xRealloc(p, bytes) : NULL;
}

static void release(void *p)
{
	if (budget.is_active)
		budget.bytes -= inner.xSize(p);
	inner.xFree(p);
}

void memory_limit_install(void)
{
	sqlite3_mem_methods methods;

	if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &inner) != SQLITE_OK)
		return;
	methods = inner;
	methods.xMalloc = allocate;
	methods.xRealloc = resize;
	methods.xFree = release;
	(void)sqlite3_config(SQLITE_CONFIG_MALLOC, &methods); /* allowed whenever the first call is */
}

void memory_limit_begin(bool is_read)
{
	budget.is_read = is_read;
	budget.is_active = true;
	budget.has_refused = false;
	budget.bytes = 0;
}

bool memory_limit_end(void)
{
	budget.is_active = false;
	if (budget.shares > 0)
		atomic_fetch_sub(&shares_taken, budget.shares);
	budget.shares = 0;
	return budget.has_refused;
}
