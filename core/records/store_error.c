#include "core/records/store_session.h"

#include <string.h>

enum err_code store_error(enum store_outcome outcome, const char *sqlstate)
{
	static const struct {
		char sqlstate[6];
		enum err_code code;
	} codes[] = {
	        {"57P03", ERR_NOQUORUM}, /* no leader, or no lease */
	        {"57P01", ERR_NOQUORUM}, /* the store stops, or leads no more */
	        {"08003", ERR_NOQUORUM}, /* there was no connection with it */
	        {"40001", ERR_NOQUORUM}, /* the leader changed meanwhile */
	        {"42704", ERR_NOTFOUND}, {"3D000", ERR_NOTFOUND}, {"42710", ERR_EXISTS},
	};

	if (outcome == STORE_UNKNOWN)
		return ERR_AMBIGUOUS;
	for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
		if (strcmp(codes[i].sqlstate, sqlstate) == 0)
			return codes[i].code;
	return ERR_SQL;
}
