#include "core/config/name.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HASH_BYTES 9 /* a hyphen and eight digits */

void name_fold(char *s)
{
	for (; s != NULL && *s != '\0'; s++)
		if (*s >= 'A' && *s <= 'Z')
			*s = (char)(*s - 'A' + 'a');
}

void name_fold_host(char *s)
{
	const char *last;

	name_fold(s);
	last = s != NULL ? strrchr(s, '.') : NULL;
	if (last != NULL && last[1] >= 'a' && last[1] <= 'z' && s[0] != '.')
		s[strcspn(s, ".")] = '\0';
}

/* Returns false if a letter or a digit is lost. */
static bool make_slug(const char *text, char ret[NAME_BYTES])
{
	bool is_complete = true, is_gap = false;
	size_t len = 0;

	for (; *text != '\0'; text++) {
		if ((*text < 'a' || *text > 'z') && (*text < '0' || *text > '9')) {
			is_complete = is_complete && (unsigned char)*text < 0x80;
			is_gap = len > 0;
		} else if (len + (is_gap ? 2 : 1) >= NAME_BYTES) {
			is_complete = false;
		} else {
			if (is_gap)
				ret[len++] = '-';
			ret[len++] = *text;
			is_gap = false;
		}
	}
	ret[len] = '\0';
	return is_complete && len > 0;
}

char *name_from_text(const char *text, char ret[NAME_BYTES])
{
	AUTO(free_local) char *folded = mem_strdup(text);

	name_fold(folded);
	if (str_is_name(folded)) {
		str_copy(ret, NAME_BYTES, folded);
	} else if (!make_slug(folded, ret)) {
		size_t len = strnlen(ret, NAME_BYTES - 1 - HASH_BYTES);

		snprintf(ret + len, NAME_BYTES - len, "%s%08" PRIx32, len > 0 ? "-" : "", str_hash(folded, strlen(folded)));
	}
	return ret;
}
