/* Answers a request with the rows of a query. */
#ifndef API_REQUEST_ROWS_H
#define API_REQUEST_ROWS_H

#include "core/link/link.h"
#include "core/records/store_session.h"

#include <jansson.h>

/* What a store_cb was called with. */
struct api_answer {
	enum store_outcome outcome;
	const PGresult *res;
	const char *message;
};
/* Answer with {"key": [..]}, a member for each row, or with why there is none. */
void api_rows(struct http_request *r, const struct api_answer *a, const char *key,
              json_t *(*row_json)(const PGresult *res, int row));

#endif
