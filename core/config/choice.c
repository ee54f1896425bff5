#include "core/config/choice.h"

#include <string.h>

const char *const node_role_names[] = {[NODE_DATA] = "data", [NODE_ARBITER] = "arbiter", nullptr};
const char *const tls_mode_names[] = {[TLS_MANAGED] = "managed",
                                      [TLS_FILES] = "files",
                                      [TLS_PLAINTEXT] = "insecure-plaintext",
                                      nullptr};
const char *const sql_auth_names[] = {[SQL_AUTH_SCRAM] = "scram",
                                      [SQL_AUTH_TRUST] = "insecure-trust",
                                      [SQL_AUTH_OFF] = "off",
                                      nullptr};
const char *const sql_tls_names[] = {[SQL_TLS_OMITTED] = "",
                                     [SQL_TLS_OFFERED] = "offered",
                                     [SQL_TLS_REQUIRED] = "required",
                                     nullptr};
const char *const watchdog_mode_names[] = {[WATCHDOG_OFF] = "off",
                                           [WATCHDOG_AUTOMATIC] = "automatic",
                                           [WATCHDOG_REQUIRED] = "required",
                                           nullptr};
const char *const fence_mode_names[] = {[FENCE_NONE] = "",
                                        [FENCE_OPTIONAL] = "optional",
                                        [FENCE_REQUIRED] = "required",
                                        nullptr};

int choice_find(const char *const *names, const char *word)
{
	for (int i = 0; word[0] != '\0' && names[i] != nullptr; i++)
		if (strcmp(word, names[i]) == 0)
			return i;
	return -1;
}

enum node_role node_role_of(const char *word)
{
	return choice_find(node_role_names, word) == NODE_ARBITER ? NODE_ARBITER : NODE_DATA;
}
