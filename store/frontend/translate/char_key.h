/* Searches in the index of a char(n) column. Comparisons ignore trailing blanks, but the index orders by bytes, and the sqlite
 * dialect can store any number of blanks. All forms of a value lie between its trimmed form and that form followed by "!". */
#ifndef STORE_FRONTEND_CHAR_KEY_H
#define STORE_FRONTEND_CHAR_KEY_H

#include "store/frontend/translate/translator.h"

/* " AND" and a range that follows from column = value; "" if no index could use it. */
const char *char_key_range(struct translator *t, const struct expr *column, const struct expr *value);

bool char_key_can_search(const struct translator *t, const struct expr *column);

/* column IN (query), for a query of one column. It looks up the stored forms of each value first. */
struct expr char_key_in(struct translator *t, const struct expr *column, const char *query);

#endif
