/* x = ANY($1): the parameter is an array. */
#include "store/frontend/pg/types.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/statement/expr.h"
#include "store/frontend/text/token_step.h"

#include <stdlib.h>

/* SELECT value FROM json_each(?n) mha_any, in questions to the catalogue json_each(mha_array(?n)). 0: it is something else. */
static unsigned param_of_list(const struct expr *x, struct token t)
{
	static const char *const words[] = {"SELECT", "value", "FROM", "json_each"};
	unsigned n;
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++, t = token_after(&t, x->w.end))
		if (!token_is_word(&t, words[i]))
			return 0;
	while (token_is_symbol(&t, '(') || token_is_word(&t, "mha_array"))
		t = token_after(&t, x->w.end);
	if (!token_is_symbol(&t, '?'))
		return 0;
	t = token_after(&t, x->w.end);
	n = t.kind == TOKEN_NUMBER ? (unsigned)strtoul(t.at, NULL, 10) : 0;
	do
		t = token_after(&t, x->w.end);
	while (token_is_symbol(&t, ')'));
	return token_is_word(&t, "mha_any") && n <= TOKEN_MAX_PARAMS ? n : 0;
}

void expr_tell_list(struct expr *x, const struct operand *left, struct token select)
{
	unsigned n = x->params != NULL ? param_of_list(x, select) : 0;
	uint32_t *told = n > 0 ? &x->params[n - 1] : NULL;

	if (told != NULL)
		*told = array_of(expr_meet(array_element(*told), left->oid != 0 ? left->oid : OID_TEXT));
}
