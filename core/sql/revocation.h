/* The first GRANT on a table creates this table, with one row. Every REVOKE gives it a new random mark, which is never 0, and a
 * restore leaves it alone. So if a backup has the present mark, none of its privileges has been revoked since. */
#ifndef SQL_REVOCATION_H
#define SQL_REVOCATION_H

#define REVOCATION_TABLE "mha_revocation"

#endif
