#include "store/frontend/text/glob_sql.h"

#include <string.h>

void glob_sql_put(struct buf *out, const char *column, const char *pattern)
{
	struct buf prefix = {0};

	buf_printf(out, "(%s GLOB %s", column, pattern);
	if (pattern[0] != '\'' || strchr("*?[", pattern[1]) == NULL) {
		buf_printf(&prefix, "substr(%s, 1, instr(replace(replace(%s, '?', '*'), '[', '*') || '*', '*') - 1)", pattern,
		           pattern);
		/* UTF-8 has no byte 0xff. */
		buf_printf(out, " AND %s COLLATE BINARY BETWEEN %s AND %s || x'ff'", column, prefix.data, prefix.data);
	}
	buf_puts(out, ")");
	buf_done(&prefix);
}
