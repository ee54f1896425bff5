#include "core/config/compatibility.h"

#include "core/base/str.h"

#include <string.h>

#define MODE_MAX_BYTES 16

const char *compatibility_of(const struct config_instance *server)
{
	static const char prefix[] = COMPATIBILITY_VARIABLE "=";

	for (unsigned i = server->environment_count; i-- > 0;)
		if (strncmp(server->environment[i], prefix, strlen(prefix)) == 0)
			return server->environment[i] + strlen(prefix);
	return nullptr;
}

/* Without a list, the program that creates the database has the last word. */
int compatibility_check(const char *engine, const char *mode, struct err *e)
{
	const struct engine *row = engine_of(engine);
	size_t len = strspn(mode, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
	bool is_valid = len > 0 && len <= MODE_MAX_BYTES && mode[len] == '\0';

	if (row->compatibility_list != nullptr)
		is_valid = str_is_one_of(mode, row->compatibility_list);
	if (is_valid || !row->has_compatibility)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "\"%.40s\" is not a compatibility mode of %s: use %s", mode, row->title,
	               row->compatibility_hint);
}
