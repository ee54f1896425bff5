/* What a group's document says of replication, beside settings and access rules:
 *   {"slots": {NAME: {"type": "physical"} | {"type": "logical", "database": D, "plugin": P}},
 *    "max_lag": SIZE, "nodes": {NODE: {"follow": OTHER, "delay": TIME}}}
 * Drivers read the slots and the delays; the controller reads the rest as policies, which change in the same transaction. */
#ifndef RUN_TOPOLOGY_H
#define RUN_TOPOLOGY_H

#include "core/base/err.h"
#include "core/base/str.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* Is it a member that belongs here, of the document or of one of its nodes? */
bool topology_is_key(const char *key, bool is_node);

/* The form of all of it, and that nobody follows himself in the end. ERR_INVAL names the place and what would be right. */
int topology_check(const json_t *doc, struct err *e) MUST_USE;

/* "max_lag=16MB", "slot:NAME=physical", "slot:NAME=logical DATABASE PLUGIN", "NODE:follow=OTHER", "NODE:delay=1h"; an empty
 * value removes the entry. False: it is none of these, and nothing was changed. */
bool topology_set(json_t *doc, const char *scope, const char *name, const char *value);

/* Adds each entry to flat by the name that topology_set knows it by. */
void topology_flatten(const json_t *doc, json_t *flat);

/* A logical slot belongs to the epoch in which it entered the document: no later primary may make it anew, because its consumer
 * would miss what was written meanwhile. old: the document before. */
void topology_stamp(json_t *doc, const json_t *old, uint64_t epoch);

/* For drivers: "all slot NAME physical", "all slot NAME logical PLUGIN EPOCH DATABASE", "node:NAME delay TIME". */
void topology_render(const json_t *doc, struct buf *out);

/* SQL that makes the group's policies say the same as the document. */
void topology_policies(const char *group, const json_t *doc, struct buf *sql);

#endif
