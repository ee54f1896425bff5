/* The functions that act on the session: advisory locks, pg_notify(), signals, and those of sequences. */
#ifndef STORE_FRONTEND_SESSION_FUNCTIONS_H
#define STORE_FRONTEND_SESSION_FUNCTIONS_H

#include "store/frontend/shadow/catalog_internal.h"

void session_functions_add(struct catalog *c);

/* One of them that runs on the shadow. */
bool session_functions_have(const char *name);

/* The enum shadow_use of a function whose call the session replaces (counters.h); 0: it is none of them. */
unsigned session_functions_use(const char *name);

/* It locks, signals, notifies or changes a setting. */
bool session_functions_have_effect(const char *name);

#endif
