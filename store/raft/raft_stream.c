#include "store/raft/raft_stream.h"

#include <endian.h>
#include <string.h>

#define TYPES     6
#define WORDS_MAX ((uint64_t)1 << 28)

static uint64_t raft_word(const char *data)
{
	uint64_t le;

	memcpy(&le, data, sizeof le);
	return le64toh(le);
}

static void end_header(struct raft_stream *s)
{
	s->at = 0;
	s->is_greeted = true;
}

/* dqlite's greeting: its protocol's version, then one request, whose first half word is its length in words. */
static void take_greeting(struct raft_stream *s, uint64_t word)
{
	if (s->at == 1)
		s->words = 2 + (word & UINT32_MAX);
	s->at++;
	if (s->at > 1 && s->at == s->words)
		end_header(s);
}

static void note(struct raft_stream *s, uint64_t type, uint64_t term)
{
	s->turns += type != s->said || term != s->term ? 1 : 0;
	s->said = type;
	s->term = term;
}

static void take_append_entries(struct raft_stream *s, uint64_t i, uint64_t word)
{
	bool is_entry = i > RAFT_ENTRY_COUNT && (i - RAFT_ENTRY_COUNT + 1) / 2 <= s->entries;

	if (i == RAFT_ENTRY_COUNT)
		s->entries = word;
	else if (is_entry && i % 2 == 0)
		s->payload += word >> 32; /* an entry's second word: its size is the upper half */
	if (s->is_report)
		return;
	if (i == 3)
		s->last_index = word; /* of the entry before the new ones */
	else if (i == RAFT_ENTRY_COUNT)
		s->last_index += word;
	else if (i == 4 || (is_entry && i % 2 == 1))
		s->last_term = word; /* of that entry, then of each new one */
}

static void take_word(struct raft_stream *s, uint64_t word)
{
	uint64_t i = s->at++;

	if (i == 0) {
		s->type = word & UINT16_MAX;
		s->entries = 0;
		s->is_lost = s->type == 0 || s->type > TYPES;
		return;
	}
	if (i == 1) {
		s->words = 2 + word / 8;
		s->is_lost = word == 0 || word % 8 != 0 || s->words > WORDS_MAX;
		return;
	}
	if (i == 2) /* every message begins with the sender's term */
		s->is_report = s->type == RAFT_APPEND_ENTRIES && word == 0;
	if (i == 2 && !s->is_report)
		note(s, s->type, word);
	if (s->type == RAFT_APPEND_ENTRIES)
		take_append_entries(s, i, word);
	else if (s->type == RAFT_INSTALL_SNAPSHOT && i == 3)
		s->snapshot_index = word;
	else if (s->type == RAFT_INSTALL_SNAPSHOT && s->at == s->words)
		s->payload = word;
	if (s->at == s->words)
		end_header(s);
}

/* Returns how many bytes were taken: of a payload, or of one word of a header. */
static size_t read_part(struct raft_stream *s, const char *data, size_t len)
{
	bool is_payload = s->at == 0 && s->payload > 0;
	size_t n = is_payload ? s->payload : sizeof s->word - s->word_len;

	n = n < len ? n : len;
	if (is_payload) {
		s->payload -= n;
		return n;
	}
	memcpy(s->word + s->word_len, data, n);
	s->word_len += (unsigned)n;
	if (s->word_len == sizeof s->word) {
		s->word_len = 0;
		if (s->is_greeted)
			take_word(s, raft_word(s->word));
		else
			take_greeting(s, raft_word(s->word));
	}
	return n;
}

void raft_stream_read(struct raft_stream *s, const char *data, size_t len)
{
	for (size_t at = 0; at < len && !s->is_lost;)
		at += read_part(s, data + at, len - at);
}

bool raft_stream_is_between(const struct raft_stream *s)
{
	return s->is_greeted && !s->is_lost && s->at == 0 && s->word_len == 0 && s->payload == 0;
}
