/* This node's side of the groups' configuration documents (group_config.h): what the controller sends is kept in
 * <state_dir>/config/GROUP, and the group's mha-dbd here is told, or asked. */
#ifndef RUN_OWN_CONFIG_H
#define RUN_OWN_CONFIG_H

#include "core/ipc/dbd_msg.h"

#include <jansson.h>

struct control;
struct own_configs;

struct own_configs *own_configs_new(struct control *c);
void own_configs_free(struct own_configs *o);
void own_configs_tick(struct own_configs *o);

/* A frame from the controller at `node`: "config", "config-try" or "config-restart". Borrowed. */
void own_config_frame(struct own_configs *o, int node, const char *type, const json_t *frame);

/* Every message of instance `index`'s mha-dbd: it may answer a question of ours. */
void own_config_dbd(struct own_configs *o, int index, const struct dbd_msg *m);

#endif
