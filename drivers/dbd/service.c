#include "drivers/dbd/service.h"

#include <inttypes.h>
#include <stdio.h>

void service_judge(struct service *s, const struct observed_service *seen, char *ret_error, size_t size)
{
	bool is_full = seen->connection_limit > 0 && seen->connections >= seen->connection_limit;
	bool stays_full = is_full && s->was_full; /* a short burst is not a failure */
	char holder[48] = "";

	s->was_full = is_full;
	if (!seen->is_primary)
		return;
	if (seen->lock_holder != 0)
		snprintf(holder, sizeof holder, " of connection %" PRIu64, seen->lock_holder);
	if (seen->read_only_setting[0] != '\0')
		snprintf(ret_error, size, "the primary refuses writes: %s is on for the whole server", seen->read_only_setting);
	else if (stays_full)
		snprintf(ret_error, size, "all %u client connections are in use: new clients are refused",
		         seen->connection_limit);
	else if (seen->closed_databases[0] != '\0')
		snprintf(ret_error, size, "no database accepts new clients: see ALLOW_CONNECTIONS and CONNECTION LIMIT of %s",
		         seen->closed_databases);
	else if (seen->write_error[0] != '\0')
		snprintf(ret_error, size, "the primary refuses writes: %s", seen->write_error);
	else if (seen->login_error[0] != '\0')
		snprintf(ret_error, size, "the primary refuses new sessions: %s", seen->login_error);
	else if (seen->is_locked)
		snprintf(ret_error, size,
		         "writes on the primary are waiting for a global lock%s (FLUSH TABLES WITH READ LOCK or a backup)",
		         holder);
}
