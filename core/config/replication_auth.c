#include "core/config/replication_auth.h"

#include <string.h>

static const char *const names[] = {"off", "off", "preferred", "required"};

const char *replication_auth_name(enum replication_auth mode)
{
	return names[mode];
}

enum replication_auth replication_auth_parse(const char *name)
{
	for (int mode = AUTH_OFF; mode <= AUTH_REQUIRED; mode++)
		if (strcmp(name, names[mode]) == 0)
			return (enum replication_auth)mode;
	return AUTH_UNKNOWN;
}

bool replication_auth_is_possible(const struct config *c, const char *engine)
{
	return engine_of(engine)->has_replication_auth &&
	       (c->tls.mode == TLS_MANAGED || (c->tls.mode == TLS_FILES && c->tls.server != NULL));
}
