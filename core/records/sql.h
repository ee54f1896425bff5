/* SQL with parameters: each ? in a statement is replaced by the next value, written as a literal of its C type. The control
 * session sends whole transactions as one text, so values are bound here. contrib/sql-rules refuses other ways to put them in.
 */
#ifndef RECORDS_SQL_H
#define RECORDS_SQL_H

#include "core/base/str.h"

struct sql_value {
	enum { SQL_TEXT, SQL_NAME, SQL_NUMBERS, SQL_INTEGER, SQL_REAL } kind;
	const char *text;
	int64_t integer;
	double real;
};

struct sql_value sql_text(const char *text); /* what is not UTF-8 is replaced: stored text is read again as JSON */
struct sql_value sql_integer(int64_t integer);
struct sql_value sql_real(double real);
struct sql_value sql_same(struct sql_value value);
#define SQL_IDENTIFIER(name) ((struct sql_value){.kind = SQL_NAME, .text = (name)})
#define SQL_LIST(numbers)    ((struct sql_value){.kind = SQL_NUMBERS, .text = (numbers)}) /* "1,2,3", for IN (?) */

/* sql_add(b, statement, values...) appends to b. There are 1 to 12 values. */
#define sql_add(b, sql, ...) sql_write(b, sql, (const struct sql_value[]){SQL_VALUES(__VA_ARGS__)}, SQL_COUNT(__VA_ARGS__))
/* The same as a text, which is valid until the next call. */
#define sql_bind(...) sql_add(NULL, __VA_ARGS__)
const char *sql_write(struct buf *b, const char *sql, const struct sql_value *values, size_t count);

/* clang-format off */
#define SQL_1(x) _Generic((x), char *: sql_text, const char *: sql_text, double: sql_real, struct sql_value: sql_same, \
                          default: sql_integer)(x)
#define SQL_2(x, ...) SQL_1(x), SQL_1(__VA_ARGS__)
#define SQL_3(x, ...) SQL_1(x), SQL_2(__VA_ARGS__)
#define SQL_4(x, ...) SQL_1(x), SQL_3(__VA_ARGS__)
#define SQL_5(x, ...) SQL_1(x), SQL_4(__VA_ARGS__)
#define SQL_6(x, ...) SQL_1(x), SQL_5(__VA_ARGS__)
#define SQL_7(x, ...) SQL_1(x), SQL_6(__VA_ARGS__)
#define SQL_8(x, ...) SQL_1(x), SQL_7(__VA_ARGS__)
#define SQL_9(x, ...) SQL_1(x), SQL_8(__VA_ARGS__)
#define SQL_10(x, ...) SQL_1(x), SQL_9(__VA_ARGS__)
#define SQL_11(x, ...) SQL_1(x), SQL_10(__VA_ARGS__)
#define SQL_12(x, ...) SQL_1(x), SQL_11(__VA_ARGS__)
#define SQL_PICK(a, b, c, d, e, f, g, h, i, j, k, l, count, ...) count
#define SQL_COUNT(...) SQL_PICK(__VA_ARGS__, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0)
#define SQL_PASTE(count) SQL_##count
#define SQL_EXPAND(count) SQL_PASTE(count)
#define SQL_VALUES(...) SQL_EXPAND(SQL_COUNT(__VA_ARGS__))(__VA_ARGS__)
/* clang-format on */

#endif
