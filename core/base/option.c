#include "core/base/option.h"

#include <assert.h>
#include <getopt.h>
#include <stdio.h>

#define ROWS_MAX   40
#define FIRST_CODE 256 /* of the rows without a letter */
#define EXIT_USAGE 2

enum option_result option_parse(int argc, char **argv, const struct option_row *rows)
{
	struct option longs[ROWS_MAX + 1] = {};
	char shorts[2 * ROWS_MAX + 1] = "", *end = shorts;

	for (int i = 0; rows[i].name != nullptr; i++) {
		assert(i < ROWS_MAX);
		longs[i] = (struct option){rows[i].name, rows[i].text != nullptr ? required_argument : no_argument, nullptr,
		                           FIRST_CODE + i};
		if (rows[i].letter == '\0')
			continue;
		longs[i].val = (unsigned char)rows[i].letter;
		*end++ = rows[i].letter;
		if (rows[i].text != nullptr)
			*end++ = ':';
	}
	for (int code; (code = getopt_long(argc, argv, shorts, longs, nullptr)) != -1;) {
		const struct option_row *row = rows;

		while (row->name != nullptr && longs[row - rows].val != code)
			row++;
		if (row->name == nullptr)
			return OPTION_WRONG;
		if (row->result != OPTION_OK)
			return row->result;
		if (row->is_given != nullptr)
			*row->is_given = true;
		if (row->text == nullptr)
			continue;
		if (row->count == nullptr)
			*row->text = optarg;
		else if (++*row->count <= row->max)
			row->text[*row->count - 1] = optarg;
	}
	return OPTION_OK;
}

int option_usage(enum option_result result, const char *usage)
{
	fputs(usage, result == OPTION_HELP ? stdout : stderr);
	return result == OPTION_HELP ? 0 : EXIT_USAGE;
}
