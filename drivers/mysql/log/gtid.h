/* Sets of global transaction ids, as both flavours write them:
 *
 *   MySQL     1f1b0a5e-...-0242ac110002:1-77:80,6d686134-...:1:3       server : numbers
 *   MariaDB   0-1841-77,4026531900-1841-3                              domain - server - number, of the last transaction
 *
 * MariaDB's numbers grow within a domain whoever writes, so "the last one of this server" stands for all that it wrote before.
 *
 * MARKS. A promotion is a transaction of its own in the database's history, and its number is the epoch: in a domain (MariaDB)
 * or under a server id (MySQL) that belongs to the database, was drawn when it was created, and names it. So whoever has a set
 * knows which database it is of, under which epoch its last transactions were written, and how many they are: what PostgreSQL
 * calls system identifier, timeline and position. A replica has them as soon as it has received a transaction, before it has
 * applied it. */
#ifndef DRIVERS_MYSQL_LOG_GTID_H
#define DRIVERS_MYSQL_LOG_GTID_H

#include "core/base/err.h"
#include "core/base/str.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GTID_KEY_SIZE    80
#define GTID_MARK_DOMAIN 0xF0000000u /* MariaDB: domains from here on are marks */
#define GTID_MARK_UUID   "6d686134"  /* MySQL: so begin the ids of marks */

struct gtid_range {
	char key[GTID_KEY_SIZE]; /* "0-1841" or "1f1b...", with a tag "1f1b...:tag" */
	uint64_t first, last;
};

/* Zero-initialised is empty; gtid_done frees. */
struct gtid_set {
	struct gtid_range *ranges;
	size_t count, cap;
};

void gtid_add(struct gtid_set *s, const char *key, uint64_t first, uint64_t last);
void gtid_add_all(struct gtid_set *s, const struct gtid_set *more);
/* Add what text names. ERR_PROTOCOL: it is no such set; some of it may have been added. */
int gtid_parse(struct gtid_set *s, const char *text, struct err *e) MUST_USE;
/* Append a text that gtid_parse reads back. */
void gtid_format(const struct gtid_set *s, struct buf *out);
void gtid_done(struct gtid_set *s);

/* How many transactions, marks included: grows with each one and is the same on all who have the same ones. */
uint64_t gtid_position(const struct gtid_set *s);
/* The epoch of the last mark, 0: none. */
uint32_t gtid_timeline(const struct gtid_set *s);
/* The number of the mark of an epoch. A backup or a dump can bring another database's marks, and ours must be higher. */
uint64_t gtid_mark_number(const struct gtid_set *s, const char *system, uint64_t epoch);
/* The database's name: `expected` if there is a mark of it, else that of the last mark; "" before the first promotion. */
void gtid_system(const struct gtid_set *s, const char *expected, char *buf, size_t cap);

/* For MariaDB: the last transaction of each domain, as it writes positions; with_all: before them those of other servers. */
void gtid_list(const struct gtid_set *s, bool with_all, struct buf *out);

/* The last transaction that is no mark, for people: "0-1841-77". */
void gtid_text(const struct gtid_set *s, char *buf, size_t cap);

/* The position for people. MySQL's sets do not say which transaction is the last, so it is their number there. */
void gtid_position_text(const struct gtid_set *s, char *buf, size_t cap);

bool gtid_has_range(const struct gtid_set *s, const struct gtid_range *r);

/* MariaDB: cut each server's transactions off after the last one that `bound` has of it. A server that `bound` lacks keeps
 * them all. Returns whether any were cut off. */
bool gtid_limit(struct gtid_set *s, const struct gtid_set *bound);

/* The same, but a server that both have also gets the transactions that only `bound` has. */
void gtid_align(struct gtid_set *s, const struct gtid_set *bound);

/* Has `other` every transaction of s? If not, *ret_extra (borrowed from s) is one that it lacks. */
bool gtid_is_within(const struct gtid_set *s, const struct gtid_set *other, const struct gtid_range **ret_extra);

/* The same for an applier's position, which on MariaDB names only the last transaction of each domain. */
bool gtid_is_applied(const struct gtid_set *s, const struct gtid_set *applied);

#endif
