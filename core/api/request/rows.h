/* Answers a request from what the store said. */
#ifndef API_REQUEST_ROWS_H
#define API_REQUEST_ROWS_H

#include "core/link/link.h"
#include "core/records/store_session.h"

#include <jansson.h>

/* False: the store gave no result, and r has been answered. */
bool api_has_answer(struct http_request *r, const struct store_answer *got);
/* Answer with {"key": [..]}, a member for each row, or with why there is none. */
void api_rows(struct http_request *r, const struct store_answer *got, const char *key,
              json_t *(*row_json)(const PGresult *res, int row));

#endif
