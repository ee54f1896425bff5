/* What one dqlite says to the Raft of another: where its messages begin, and what the last one said. The bytes are read as
 * dqlite writes them (src/transport.c, src/raft/uv_encoding.c), only as far as that takes. */
#ifndef STORE_RAFT_STREAM_H
#define STORE_RAFT_STREAM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Types of messages. */
#define RAFT_APPEND_ENTRIES   1
#define RAFT_INSTALL_SNAPSHOT 5
#define RAFT_TIMEOUT_NOW      6

/* A message is words of 8 bytes, little endian: its type, the size of its header, the header; then comes a payload. In an
 * AppendEntries this word counts the entries; two words for each follow, and one that is not used. */
#define RAFT_ENTRY_COUNT 6

/* Begins as zeros. */
struct raft_stream {
	unsigned turns;                   /* how often the next two have changed: each role has its own messages */
	uint64_t said, term;              /* of the last message: its type, its term */
	uint64_t last_index, last_term;   /* where the receiver's log ends once it has taken the last AppendEntries */
	uint64_t snapshot_index;          /* where the last InstallSnapshot's ends */
	bool is_lost;                     /* not understood: nothing above counts */

	/* The reader's own. */
	bool is_greeted; /* dqlite's own greeting is over, Raft's messages have begun */
	char word[8];    /* of a header, until it is whole */
	unsigned word_len;
	uint64_t at;      /* which word of the message comes next; 0: a message begins */
	uint64_t type;    /* of the message */
	bool is_report;   /* it is none of Raft's own, and tells nothing about the sender's role (raft_hook.h) */
	uint64_t words;   /* of its header, with the first two */
	uint64_t entries; /* of an AppendEntries */
	uint64_t payload; /* bytes after the header, as far as they have not passed */
};

/* Reads the next bytes of the stream, which may be cut anywhere. */
void raft_stream_read(struct raft_stream *s, const char *data, size_t len);

/* The last message is complete, and the next has not begun. */
bool raft_stream_is_between(const struct raft_stream *s);

#endif
