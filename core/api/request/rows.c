#include "core/api/request/rows.h"

#include "core/link/message.h"

bool api_has_answer(struct http_request *r, const struct store_answer *got)
{
	if (got->res == NULL)
		api_error(r, ERR_NOQUORUM, got->message[0] != '\0' ? got->message : "the store is not responding", NULL);
	return got->res != NULL;
}

void api_rows(struct http_request *r, const struct store_answer *got, const char *key,
              json_t *(*row_json)(const PGresult *res, int row))
{
	json_t *list;

	if (!api_has_answer(r, got))
		return;
	list = json_array();
	for (int i = 0; i < PQntuples(got->res); i++)
		json_array_append_new(list, row_json(got->res, i));
	api_json(r, 200, json_pack("{s:o}", key, list));
}
