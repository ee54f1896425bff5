/* Finds an engine's programs and OS user on this host, and describes the server with the keys of node.yaml. */
#ifndef SETUP_SERVER_H
#define SETUP_SERVER_H

#include "core/setup/options.h"

#include <jansson.h>

/* *ret: the engine of --engine or else the only one installed, static; NULL for "none". */
[[nodiscard]] int server_choose_engine(const struct setup_options *o, const char **ret, struct err *e);

/* Whether dir holds a database of this engine. */
bool server_has_database(const char *engine, const char *dir);

/* An object with engine, bin_dir and os_user. model, which may be NULL, is the same server on another node: its version, its
 * user and its settings are taken over. *ret is returned: json_decref(). ERR_NOTFOUND: the server is not installed. */
[[nodiscard]] int server_find(const struct setup_options *o, const char *engine, const json_t *model, json_t **ret,
                              struct err *e);

#endif
