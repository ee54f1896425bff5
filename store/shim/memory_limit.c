#include "store/shim/memory_limit.h"

#include "core/base/mem_count.h"
#include "core/os/memory_available.h"

#include <inttypes.h>
#include <malloc.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define LIMIT_BYTES ((int64_t)512 << 20)
#define READS_BYTES ((int64_t)1 << 30)
#define SHARE_BYTES ((int64_t)4 << 20)  /* a statement has so much to itself, and reserves more in such steps */
#define SPARE_BYTES ((int64_t)32 << 20) /* stays available for Raft, small statements and the node's other processes */
#define TRIM_BYTES  ((int64_t)64 << 20)

#define OVERHEAD_BYTES INT64_C(24) /* the headers of SQLite and malloc, and padding; a syntax tree has many small parts */

const char memory_limit_text[] = "the statement exceeds the memory limit of 512 MB, of 1 GB for all running reads, or of half "
                                 "the memory that is available to the node: process fewer rows or smaller values at a time";

static sqlite3_mem_methods inner;
static atomic_int shares_taken;

static thread_local struct {
	bool is_active, is_read, is_soft, is_exceeded;
	int shares;
	int64_t bytes; /* with mem_count_bytes: allocated less freed, since the beginning */
} budget;

bool memory_limit_has(int64_t bytes)
{
	if (bytes + SPARE_BYTES <= memory_available_bytes())
		return true;
	malloc_trim(0); /* the kernel counts freed memory as used until then */
	return bytes + SPARE_BYTES <= memory_available_bytes();
}

int memory_limit_require(int64_t bytes, const struct memory_of_node *other, struct err *e)
{
	struct memory_of_node node = {.name = "this node"};

	if (other != NULL && other->available_bytes != 0 && bytes + SPARE_BYTES > other->available_bytes)
		node = *other;
	else if (!memory_limit_has(bytes))
		node.available_bytes = memory_available_bytes();
	else
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "this needs about %" PRId64 " MB of memory, but only %" PRId64 " MB are available on %s: free some "
	               "memory, or raise the limit of its cgroup",
	               (bytes + SPARE_BYTES) >> 20, node.available_bytes >> 20, node.name);
}

/* The kernel counts memory only once it is touched, so all shares must fit into what is still available. Statements therefore
 * get about half of it. A write counts only its own shares, so that reads cannot starve it. */
static bool reserve(int64_t total_bytes)
{
	int more = (int)(total_bytes / SHARE_BYTES) - budget.shares, all = budget.shares + more;

	if (more <= 0)
		return true;
	if (budget.is_read)
		all = atomic_fetch_add(&shares_taken, more) + more;
	if (all * SHARE_BYTES <= READS_BYTES && memory_limit_has(all * SHARE_BYTES)) {
		budget.shares += more;
		return true;
	}
	if (budget.is_read)
		atomic_fetch_sub(&shares_taken, more);
	return false;
}

static bool fits(int64_t more_bytes)
{
	int64_t total_bytes = budget.bytes + mem_count_bytes + more_bytes;

	if (total_bytes <= LIMIT_BYTES && reserve(total_bytes))
		return true;
	budget.is_exceeded = true;
	return false;
}

static bool may_grow(int64_t bytes)
{
	if (!budget.is_active)
		return true;
	if (budget.is_soft && !budget.is_exceeded)
		(void)fits(bytes);
	else if (!budget.is_soft && bytes > 0 && !fits(bytes))
		return false;
	budget.bytes += bytes;
	return true;
}

static void *allocate(int bytes)
{
	return may_grow(bytes + OVERHEAD_BYTES) ? inner.xMalloc(bytes) : NULL;
}

static void *resize(void *p, int bytes)
{
	return may_grow((int64_t)bytes - inner.xSize(p)) ? inner.xRealloc(p, bytes) : NULL;
}

static void release(void *p)
{
	if (budget.is_active)
		budget.bytes -= inner.xSize(p) + OVERHEAD_BYTES;
	inner.xFree(p);
}

/* SQLite takes an allocator only before its first use, and the library has no single entry point. */
__attribute__((constructor)) static void install(void)
{
	sqlite3_mem_methods methods;

	if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &inner) != SQLITE_OK)
		return;
	methods = inner;
	methods.xMalloc = allocate;
	methods.xRealloc = resize;
	methods.xFree = release;
	(void)sqlite3_config(SQLITE_CONFIG_MALLOC, &methods); /* allowed whenever the first call is */
	/* Nothing reads these statistics, and they take a global mutex for every allocation. */
	(void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}

void memory_limit_begin(bool is_read, bool is_soft, int64_t held_bytes)
{
	budget.is_read = is_read;
	budget.is_soft = is_soft;
	budget.is_active = true;
	budget.is_exceeded = false;
	budget.bytes = held_bytes - mem_count_bytes;
}

bool memory_limit_check(void)
{
	return budget.is_exceeded || !fits(0);
}

bool memory_limit_was_exceeded(void)
{
	return budget.is_exceeded;
}

int64_t memory_limit_end(void)
{
	budget.is_active = false;
	if (budget.is_read && budget.shares > 0)
		atomic_fetch_sub(&shares_taken, budget.shares);
	if (budget.is_soft && budget.shares * SHARE_BYTES >= TRIM_BYTES)
		malloc_trim(0); /* after compiling: else each worker thread's arena would keep that much */
	budget.shares = 0;
	return budget.bytes + mem_count_bytes;
}
