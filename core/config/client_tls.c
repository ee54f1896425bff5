#include "core/config/client_tls.h"

#include <fnmatch.h>
#include <string.h>

bool client_tls_is_possible(const struct config *c)
{
	return c->sql.cert != nullptr || c->tls.mode != TLS_PLAINTEXT;
}

bool client_tls_is_required_by(const char *text)
{
	static const char name[] = "require_secure_transport";
	const char *setting = strstr(text, name);

	if (setting != nullptr)
		return fnmatch("+([ =:'\"])@(on|true|1)*", setting + strlen(name), FNM_EXTMATCH | FNM_CASEFOLD) == 0;
	return strstr(text, "hostssl ") != nullptr || strstr(text, "hostnossl all all all reject") != nullptr;
}
