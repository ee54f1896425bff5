#include "core/base/units.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define MAX_DIGITS 15
#define MAX_SCALE  1000 /* three decimals count */

struct unit {
	const char *name;
	uint64_t factor;
};

static bool parse(const char *text, const struct unit *u, uint64_t *ret)
{
	size_t digits = strspn(text, "0123456789");
	uint64_t n = strtoull(text, NULL, 10), decimals = 0, scale = 1;
	const char *at = text + digits;

	if (digits == 0 || digits > MAX_DIGITS)
		return false;
	if (*at == '.' && at[1] >= '0' && at[1] <= '9')
		for (at++; *at >= '0' && *at <= '9'; at++)
			if (scale < MAX_SCALE) {
				decimals = decimals * 10 + (uint64_t)(*at - '0');
				scale *= 10;
			}
	at += strspn(at, " ");
	while (u->name != NULL && strcmp(u->name, at) != 0)
		u++;
	if (u->name == NULL || n >= INT64_MAX / u->factor)
		return false;
	*ret = n * u->factor + decimals * u->factor / scale;
	return true;
}

bool units_bytes(const char *text, uint64_t *ret)
{
	static const struct unit units[] = {{"", 1},
	                                    {"B", 1},
	                                    {"kB", UINT64_C(1) << 10},
	                                    {"MB", UINT64_C(1) << 20},
	                                    {"GB", UINT64_C(1) << 30},
	                                    {"TB", UINT64_C(1) << 40},
	                                    {NULL, 0}};

	return parse(text, units, ret);
}

bool units_ms(const char *text, uint64_t *ret)
{
	static const struct unit units[] = {{"", 1000},     {"ms", 1},      {"s", 1000},     {"m", 60000},
	                                    {"min", 60000}, {"h", 3600000}, {"d", 86400000}, {NULL, 0}};

	return parse(text, units, ret);
}

int units_time(const char *text, const char *min, const char *max, uint64_t *ret_ms, struct err *e)
{
	uint64_t ms, min_ms = 0, max_ms = 0;
	bool has_limits = units_ms(min, &min_ms) && units_ms(max, &max_ms);

	assert(has_limits);
	if (!has_limits || !units_ms(text, &ms) || ms < min_ms || ms > max_ms)
		return err_set(e, ERR_INVAL, "\"%.40s\" is not a duration between %s and %s", text, min, max);
	*ret_ms = ms;
	return ERR_OK;
}
