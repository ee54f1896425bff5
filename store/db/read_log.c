#include "store/db/read_log.h"

#include "core/base/str.h"
#include "store/dq/kept_rows.h"

#include <stdlib.h>
#include <string.h>

#define LOG_MAX_BYTES ((size_t)4 << 20)

/* SplitMix64's step. It is a bijection, so results that differ in one word never have the same digest. */
static uint64_t add_word(uint64_t digest, uint64_t word)
{
	digest = (digest ^ word) + 0x9e3779b97f4a7c15U;
	digest = (digest ^ (digest >> 30)) * 0xbf58476d1ce4e5b9U;
	digest = (digest ^ (digest >> 27)) * 0x94d049bb133111ebU;
	return digest ^ (digest >> 31);
}

static uint64_t add_bytes(uint64_t digest, const char *data, size_t len)
{
	for (size_t at = 0; at < len; at += sizeof(uint64_t)) {
		uint64_t word = 0;

		memcpy(&word, data + at, len - at < sizeof(word) ? len - at : sizeof(word));
		digest = add_word(digest, word);
	}
	return add_word(digest, len);
}

static uint64_t add_values(uint64_t digest, const struct dq_value *values, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		digest = add_word(digest, values[i].type);
		if (dq_has_bytes(&values[i]))
			digest = add_bytes(digest, values[i].u.s.data, values[i].u.s.len);
		else if (values[i].type != DQ_NULL)
			digest = add_word(digest, (uint64_t)values[i].u.i); /* also the bits of a float */
	}
	return digest;
}

uint64_t read_log_digest(uint64_t digest, const struct dq_result *r)
{
	return add_values(digest, r->values, r->row_count * r->column_count);
}

void read_log_add(struct read_log *log, const struct writer_stmt *stmt, uint64_t digest)
{
	size_t len = strlen(stmt->sql);
	uint64_t key = HASH_COUNT(log->entries);
	struct read_entry *entry;

	if (stmt->is_unlogged)
		return;
	if (stmt->returns_rows) {
		key = add_values(add_bytes(0, stmt->sql, len), stmt->params, stmt->param_count);
		HASH_FIND(hh, log->entries, &key, sizeof(key), entry);
		if (entry == NULL)
			log->bytes += sizeof(*entry) + len + kept_values_size(stmt->params, stmt->param_count);
		if (log->bytes > LOG_MAX_BYTES || (entry != NULL && entry->digest != digest))
			log->is_incomplete = true;
		if (entry != NULL || log->is_incomplete)
			return;
	}
	entry = mem_alloc(sizeof(*entry));
	entry->key = key;
	entry->digest = digest;
	entry->stmt = (struct writer_stmt){.sql = mem_strdup(stmt->sql),
	                                   .params = kept_values_copy(stmt->params, stmt->param_count),
	                                   .param_count = stmt->param_count,
	                                   .returns_rows = stmt->returns_rows};
	HASH_ADD(hh, log->entries, key, sizeof(entry->key), entry);
}

void read_log_done(struct read_log *log)
{
	struct read_entry *entry = log->entries, *next;

	HASH_CLEAR(hh, log->entries);
	for (; entry != NULL; entry = next) {
		next = entry->hh.next;
		free((char *)entry->stmt.sql);
		free((struct dq_value *)entry->stmt.params);
		free(entry);
	}
	*log = (struct read_log){0};
}
