/* What waits in the writer's queue: an autocommit statement or an interactive transaction, and the answer that it will get.
 * Inside writer. */
#ifndef STORE_WRITER_UNIT_H
#define STORE_WRITER_UNIT_H

#include "core/base/str.h"
#include "store/db/writer.h"
#include "store/dq/kept_rows.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct writer_unit {
	TAILQ_ENTRY(writer_unit) link; /* in waiting, in group, or sealed */
	struct writer *w;
	struct writer_client client;
	bool is_tx, is_abandoned, is_canceled;
	bool is_short; /* an autocommit statement that may be tried on the loop */
	int64_t queued_ns;
	struct writer_stmt stmt; /* one piece of memory, at params */
	size_t bytes;            /* of its text and its values */
	uint32_t hash;           /* of its text */
	uint64_t id;             /* its mark (interrupt.h) */
	uint64_t run_id;         /* the mark under which it runs, alone or with others; 0: it does not */
	bool is_to_stop;         /* interrupt.h was asked, and may wait for a start that never comes */
	struct effect_watch watch;
	dq_cb cb;
	void *arg;
	/* The answer, kept until the group's COMMIT (or the ROLLBACK behind a failed COMMIT) has ended. */
	int code;
	char *message;
	uint64_t last_id, changes, revision;
	bool was_sent;
	struct kept_rows rows; /* of a short statement */
	/* Of a unit that has ended in a chain (writer_chain.c). */
	bool is_sealed;
	bool is_commit;    /* and not a rollback, or a statement that was refused */
	bool has_pages;    /* its transaction has changed the database */
	bool is_announcer; /* it has the tables of its transaction, and is the first of it to succeed */
	uint64_t entry;
	int64_t sealed_ns;
	struct buf tables;
};

struct writer_unit *writer_unit_new(struct writer *w, dq_cb cb, void *arg);
void writer_unit_free(struct writer_unit *u);

void writer_unit_set_stmt(struct writer_unit *u, const struct writer_stmt *stmt); /* a copy */

/* Have both the same text? */
bool writer_unit_is_like(const struct writer_unit *u, const struct writer_unit *other);

/* Watch what stmt does when it runs under the mark id. */
void writer_unit_watch(struct writer_unit *u, uint64_t id, const struct writer_stmt *stmt);

/* The mark that lets it be stopped (interrupt.h) and names its author; and that with the text, which is noted as running. */
void writer_unit_put_mark(const struct writer_unit *u, struct buf *b, const struct writer_stmt *stmt);
void writer_unit_put_marked(struct writer_unit *u, struct buf *b, const struct writer_stmt *stmt);

/* It has got its answer: what was asked of interrupt.h is settled. */
void writer_unit_note_answer(struct writer_unit *u, const struct dq_result *r);

void writer_unit_keep(struct writer_unit *u, const struct dq_result *r); /* the answer, for later */

/* The end of a unit that is in no list any more: tell whoever still waits, and free it. */
void writer_unit_complete(struct writer_unit *u, const struct dq_result *r);
void writer_unit_complete_kept(struct writer_unit *u);

#endif
