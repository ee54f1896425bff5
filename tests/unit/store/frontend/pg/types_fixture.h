/* What tests of values on their way between clients and SQLite share. Behind cmocka.h. */
#ifndef TESTS_TYPES_FIXTURE_H
#define TESTS_TYPES_FIXTURE_H

#include "store/frontend/pg/types.h"
#include "store/frontend/value/param.h"
#include "store/frontend/value/result.h"

#include <string.h>

static inline int decode(uint32_t oid, int format, const char *data, size_t len, struct buf *scratch, struct dq_value *v,
                         struct sqlerr *e)
{
	buf_clear(scratch);
	return type_decode_param(oid, format, data, len, scratch, v, e);
}

/* The bytes of one encoded column, its length word checked. */
static inline void check_text(uint32_t oid, struct dq_value v, const char *expected)
{
	struct buf out = {0};
	struct sqlerr e = SQLERR_INIT;

	assert_int_equal(type_encode(&out, oid, 0, &v, "c", &e), ERR_OK);
	assert_int_equal(out.len, 4 + strlen(expected));
	assert_int_equal((unsigned char)out.data[3], strlen(expected));
	assert_memory_equal(out.data + 4, expected, strlen(expected));
	buf_done(&out);
}

#endif
