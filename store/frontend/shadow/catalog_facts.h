/* The catalog's functions whose answers are not in the schema: sizes, privileges and the connection's addresses. */
#ifndef STORE_FRONTEND_CATALOG_FACTS_H
#define STORE_FRONTEND_CATALOG_FACTS_H

#include "store/frontend/shadow/catalog_internal.h"

void catalog_facts_add(struct catalog *c);
bool catalog_facts_have(const char *function);

#endif
