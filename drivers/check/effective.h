/* The settings and access rules that apply to a running server, each with its source. */
#ifndef DRIVERS_CHECK_EFFECTIVE_H
#define DRIVERS_CHECK_EFFECTIVE_H

#include <jansson.h>

#define EFFECTIVE_LIMIT_MS 5000

/* The sources that all engines have. */
#define EFFECTIVE_DEFAULT "default"
#define EFFECTIVE_OURS    "mha4rdb"
#define EFFECTIVE_NODE    "node.yaml"
#define EFFECTIVE_GROUP   "group configuration"

struct effective {
	json_t *settings, *rules; /* arrays */
};

void effective_add_setting(struct effective *to, const char *name, const char *value, const char *source);

/* In the order in which the server tries them. */
void effective_add_rule(struct effective *to, const char *rule, const char *source);

#endif
