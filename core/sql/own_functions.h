/* The store's own SQL functions and collations, which neither the stock SQLite nor release 0.5.0 accepts in a schema. */
#ifndef CORE_SQL_OWN_FUNCTIONS_H
#define CORE_SQL_OWN_FUNCTIONS_H

#define FUNCTION_PREFIX "mha_pg_"

/* The SQL uses one of them. */
[[nodiscard]] bool own_functions_in(const char *sql);

#endif
