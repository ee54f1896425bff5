/* The SQL functions and collations that translated statements call. Their names begin with FUNCTION_PREFIX. */
#ifndef STORE_FRONTEND_FUNCTION_H
#define STORE_FRONTEND_FUNCTION_H

#include "core/sql/own_functions.h"

/* Every SQLite connection that the process opens from now on has them. */
void function_install(void);

/* A schema may call the function, whose name is given without the prefix. SQLite refuses the others there. */
[[nodiscard]] bool function_is_storable(const char *name);

#endif
