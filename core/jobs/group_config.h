/* Groups' configuration documents on their way from the store to the servers. The controller sends the newest one to each node
 * of a group whose server has another in force; own_config.h says what the node does with it.
 * Before a new one is committed, the primary's node is asked whether the server would take it. */
#ifndef RUN_GROUP_CONFIG_H
#define RUN_GROUP_CONFIG_H

#include "core/base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GROUP_TRY_MS     35000  /* the driver's limit, and the way */
#define GROUP_RESTART_MS 130000 /* same */

struct control;
struct group_configs;

struct group_configs *group_configs_new(struct control *c);
void group_configs_free(struct group_configs *g);
void group_configs_tick(struct control *c);

/* This node has become the controller, or is it no more. */
void group_configs_begin(struct control *c);
void group_configs_end(struct control *c);

/* A frame from a linked node; false: none of ours. */
bool group_configs_frame(struct control *c, int node, const char *json, size_t len);

/* o is taken. */
void group_config_send(struct control *c, int node, json_t *o);

/* --- controller only --- */

/* This version has been committed. */
void group_configs_set(struct control *c, const char *group, uint64_t version, const json_t *doc);

/* The newest; 0: none, or not read yet. */
uint64_t group_configs_version(const struct control *c, const char *group);

/* node: who tried it, borrowed. e->code: ERR_OK, or why it is not taken. */
typedef void (*group_try_cb)(void *arg, const struct err *e, const char *node);

/* Ask the primary's node, else one that hears us. cb comes exactly once, maybe before this returns. */
void group_configs_try(struct control *c, const char *group, const json_t *doc, group_try_cb cb, void *arg);

/* Restart a node's replica, or stop a primary that nobody can replace: it is brought up again. False: too much is going on, and
 * cb does not come. */
bool group_configs_restart(struct control *c, const char *group, int node, bool is_primary, group_try_cb cb, void *arg);

#endif
