/* Some statements are logged with a reference to the current user, and the event names that user as its invoker. A replica
 * resolves the reference, but mysqlbinlog drops the invoker: the statement would then apply to the account that replays it, and
 * an altered scheduled event would gain that account's privileges. */
#ifndef DRIVERS_MYSQL_INVOKER_H
#define DRIVERS_MYSQL_INVOKER_H

#include <stdbool.h>
#include <stdio.h>

/* In MariaDB only a role's administrators may grant it. This makes the role mha__replay an administrator of all others. */
#define INVOKER_ADMINISTER_ROLES                                                                                               \
	"REPLACE INTO mysql.roles_mapping SELECT host, 'mha__replay', user, 'Y' FROM mysql.global_priv "                       \
	"WHERE JSON_EXISTS(priv, '$.is_role') AND LENGTH(host) = 0 AND user NOT IN ('mha__replay', 'PUBLIC')"

/* Writes a query event to out, with the invoker spelled out in its statement. INVOKER_ADMINISTER_ROLES follows a new role. */
void invoker_write_query(const unsigned char *event, size_t size, bool is_mariadb, FILE *out);

#endif
