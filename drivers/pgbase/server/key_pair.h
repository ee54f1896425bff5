/* Whether the server would accept a certificate and its key. */
#ifndef DRIVERS_PGBASE_SERVER_KEY_PAIR_H
#define DRIVERS_PGBASE_SERVER_KEY_PAIR_H

/* Why it would not, as a static clause; NULL if it would, or if that is unknown. An encrypted key is not compared. */
const char *pg_key_pair_flaw(const char *cert_path, const char *key_path);

#endif
