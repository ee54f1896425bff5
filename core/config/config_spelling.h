/* Gives the names and keywords of a node.yaml their canonical spelling, so that the programs can compare them exactly. */
#ifndef CONFIG_CONFIG_SPELLING_H
#define CONFIG_CONFIG_SPELLING_H

#include "core/config/config.h"

/* Called before the defaults are filled in. Paths, commands, OS users and database users keep their case. */
void config_respell(struct config *c);

/* --- the server character set of MariaDB and MySQL --- */

#define CHARACTER_SET_OPTION "character_set_server"
#define COLLATION_OPTION     "collation_server"
#define CHARACTER_SET_SIZE   40

/* The value in the document of a new MariaDB group. The servers and earlier releases ignore its case. The spelling tells it
 * from a user's value, so that node.yaml can override it although a document otherwise comes first. */
#define CHARACTER_SET_DEFAULT "Utf8mb4"

/* Whether the instance's `settings` name a character set or a collation. */
bool character_set_is_configured(const struct config_instance *inst);

/* The character set that a collation belongs to. A server refuses to start with any other. Returns ret. */
const char *character_set_of(const char *collation, char ret[CHARACTER_SET_SIZE]);

#endif
