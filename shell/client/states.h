/* How nodes, instances, addresses and their states are shown; shared by the commands that show them. */
#ifndef SHELL_STATES_H
#define SHELL_STATES_H

#include "shell/term/output.h"
#include "shell/client/shell.h"

/* A state's colour: what is as it should be, what is on its way, what is not. COLOUR_WARN for words that we do not know. */
enum cell_colour states_colour(const char *state);

/* A cell with a state in its colour; NULL: not known. */
void states_cell(struct table *t, const char *state);

/* A cell with the state of a node, whether it is in maintenance, and the state of its store unless that works. */
void states_node(struct table *t, const json_t *node);

/* A cell with the role of a node. The API says "standby" for a non-voter. */
void states_node_role(struct table *t, const json_t *node);

/* The leader can send requests to the node: it is neither offline nor relayed. */
[[nodiscard]] bool states_is_linked(const json_t *node);

/* The word itself, in its colour where there is colour. */
void states_print(const struct out *o, const char *state);

/* A time in ms since 1970: local time in a table, else ISO 8601. Returns buf. */
#define STATES_TIME_SIZE 40
char *states_time(const struct out *o, int64_t at_ms, char buf[STATES_TIME_SIZE]);

/* A line about the "downgrade" of a reply. */
void states_downgrade(const struct out *o, const json_t *reply);

/* Columns and rows for the "instances" of a group, the "vips" of a reply. */
void states_instances(struct table *t, const json_t *group);
/* What an instance has to say about its configuration: "restart pending: .."; NULL: nothing. buf: 256 bytes. */
const char *states_config(const json_t *instance, char *buf);

void states_vips(struct table *t, const json_t *reply, bool with_health);

/* Print the members `keys` (ended by NULL) of each object of an array as CSV. */
void states_csv(const struct out *o, const json_t *array, const char *const *keys, bool with_titles);

/* The same for events and the audit log, which people open in spreadsheets: no cell starts a formula. */
void states_log_csv(const struct out *o, const json_t *array, const char *const *keys, bool with_titles);

/* Print the members `keys` of each object in the reply's array `list`, or the reply itself with --format json. */
void states_list(const struct out *o, const json_t *reply, const char *list, const char *const *keys);

/* The same with the reply that a GET of `path` gives. */
int states_show(struct shell *sh, const char *path, const char *list, const char *const *keys, struct err *e) MUST_USE;
/* The same, but `print` shows the reply as a table, and also as CSV if keys is NULL. */
int states_show_with(struct shell *sh, const char *path, const char *list, const char *const *keys,
                     void (*print)(const struct out *o, const json_t *reply), struct err *e) MUST_USE;

/* CSV with one line per instance. Each line starts with the members of_group of its group, under the given titles. */
void states_instances_csv(const struct out *o, const json_t *status, const char *const *titles, const char *const *of_group,
                          const char *const *of_instance);

#endif
