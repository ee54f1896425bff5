/* The access rules that `mhad init` writes into node.yaml for new PostgreSQL groups. They become version 1 of each new group's
 * configuration, and then yield to it. The mark is a comment for the server, so release 0.4.0 takes them as plain rules. */
#ifndef CONFIG_DEFAULT_RULE_H
#define CONFIG_DEFAULT_RULE_H

#include <string.h>

#define DEFAULT_RULE_MARK " # unless the group has rules"

/* The length without the mark; 0 for any other rule. */
static inline size_t default_rule_length(const char *rule)
{
	const char *mark = strstr(rule, DEFAULT_RULE_MARK);

	return mark != NULL ? (size_t)(mark - rule) : 0;
}

#endif
