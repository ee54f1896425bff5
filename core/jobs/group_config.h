/* Groups' configuration documents on their way from the store to the servers. The controller sends the newest one to each node
 * of a group whose server has another in force; own_config.h says what the node does with it.
 * Before a new one is committed, the primary's node is asked whether the server would take it. */
#ifndef RUN_GROUP_CONFIG_H
#define RUN_GROUP_CONFIG_H

#include "core/base/err.h"
#include "core/base/str.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

void group_configs_tick(void);

/* This node has become the controller, or is it no more. */
void group_configs_begin(const json_t *records);
void group_configs_end(void);

/* --- controller only --- */

/* This version has been committed. */
void group_configs_set(const char *group, uint64_t version, const json_t *doc);

struct group_version {
	const char *group, *who, *summary;
	uint64_t number;
};

/* Begin the transaction that stores doc as the next version, and append the text of its event. On failure both stay empty. */
[[nodiscard]] int group_configs_begin_commit(const struct group_version *v, const json_t *doc, struct buf *sql,
                                             struct buf *event, struct err *e);

/* Whether the documents have been read from the store. */
[[nodiscard]] bool group_configs_are_read(void);

/* The newest; NULL: none. Borrowed until the next one is set. */
[[nodiscard]] const json_t *group_configs_document(const char *group);

/* The newest; 0: none, or not read yet. */
uint64_t group_configs_version(const char *group);

/* The newest, as drivers read it; "": none. Borrowed until the next one is set. */
const char *group_configs_text(const char *group);

/* node: who tried it, borrowed. e->code: ERR_OK, or why it is not taken. After a validation, e->text may then be
 * a DBD_RESTART_NOTE. */
typedef void (*group_try_cb)(void *arg, const struct err *e, const char *node);

/* Ask the primary's node, else one that is online, and the running replicas. cb comes exactly once,
 * maybe before this returns. */
void group_configs_try(const char *group, const json_t *doc, group_try_cb cb, void *arg);

/* Restart a node's replica, or stop its primary, which the controller restarts in place. is_checkpoint: the primary writes one
 * and drains first. False: too many requests are in progress, and cb is not called. */
bool group_configs_restart(const char *group, int node, bool is_primary, bool is_checkpoint, group_try_cb cb, void *arg);
/* The restart with this arg has made progress: its timeout begins again. */
void group_configs_extend_restart(const void *arg);

#endif
