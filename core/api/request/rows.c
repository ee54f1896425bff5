#include "core/api/request/rows.h"

#include "core/link/message.h"

void api_rows(struct http_request *r, const struct api_answer *a, const char *key,
              json_t *(*row_json)(const PGresult *res, int row))
{
	json_t *list;
	int i;

	if (a->outcome != STORE_DONE) {
		api_error(r, ERR_NOQUORUM, a->message, NULL);
		return;
	}
	list = json_array();
	for (i = 0; i < PQntuples(a->res); i++)
		json_array_append_new(list, row_json(a->res, i));
	api_json(r, 200, json_pack("{s:o}", key, list));
}
