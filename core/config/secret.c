#include "core/config/secret.h"

#include <string.h>
#include <strings.h>

static bool has_word(const char *name, size_t len, const char *const *words)
{
	size_t i, n;

	for (; *words != NULL; words++)
		for (i = 0, n = strlen(*words); i + n <= len; i++)
			if (strncasecmp(name + i, *words, n) == 0)
				return true;
	return false;
}

bool secret_is_name(const char *name, size_t len)
{
	static const char *const words[] = {"passw",       "passphrase", "secret",    "token",
	                                    "private_key", "credential", "repl_uuid", NULL};

	return has_word(name, len, words);
}

bool secret_is_setting(const char *name, size_t len)
{
	static const char *const words[] = {"command",    "conninfo", "pwd",     "apikey",      "api_key",
	                                    "access_key", "sst_auth", "filekey", "environment", NULL};

	return secret_is_name(name, len) || has_word(name, len, words);
}
