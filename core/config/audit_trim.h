/* The API and the store's SQL port both add rows to the table audit, and both keep it at this length. */
#ifndef CONFIG_AUDIT_TRIM_H
#define CONFIG_AUDIT_TRIM_H

#define AUDIT_TRIM_SQL "DELETE FROM audit WHERE id <= (SELECT max(id) FROM audit) - 10000"

#endif
