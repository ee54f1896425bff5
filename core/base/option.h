/* Reads a command line by a table of its options. */
#ifndef BASE_OPTION_H
#define BASE_OPTION_H

#include <stddef.h>

enum option_result { OPTION_OK, OPTION_HELP, OPTION_VERSION, OPTION_WRONG };

/* A table ends with {}. The values are borrowed from argv. */
struct option_row {
	const char *name;
	const char **text; /* gets the last value; NULL: the option takes none */
	bool *is_given;    /* may be NULL */
	size_t *count;     /* not NULL: text is an array that gets up to `max` values, and this counts all that are given */
	size_t max;
	char letter;               /* of the short form, if there is one */
	enum option_result result; /* other than OPTION_OK: the option ends the parsing with it */
};

/* The operands are then at argv + optind. OPTION_WRONG: getopt_long has said what is wrong. */
[[nodiscard]] enum option_result option_parse(int argc, char **argv, const struct option_row *rows);

/* Prints the usage, to stdout for OPTION_HELP and otherwise to stderr. Returns the exit code, 0 or 2. */
int option_usage(enum option_result result, const char *usage);

#endif
