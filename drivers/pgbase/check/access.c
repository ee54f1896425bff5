#include "drivers/pgbase/check/access.h"

#include "drivers/host/file.h"

#include <string.h>

#define FILE_MAX (1 << 20)

enum { TYPE, DATABASE, USER, ADDRESS, METHOD, AFTER_MASK, FIELDS };
enum verdict { UNDECIDED, ADMITTED, REJECTED };

/* Splits the line in place. Missing fields are "". */
static void split(char *line, const char *ret[FIELDS])
{
	for (int i = 0; i < FIELDS; i++) {
		bool is_quoted = false;

		line += strspn(line, " \t\r");
		ret[i] = line;
		for (; *line != '\0' && (is_quoted || strchr(" \t\r#", *line) == NULL); line++)
			is_quoted ^= *line == '"';
		if (*line == '#')
			*line = '\0';
		else if (*line != '\0')
			*line++ = '\0';
	}
}

static enum verdict judge(char *line, const struct subnet *guests)
{
	struct subnet net = {.family = guests->family};
	const char *field[FIELDS], *method;

	split(line, field);
	if (strncmp(field[TYPE], "host", 4) != 0 || strcmp(field[DATABASE], "replication") == 0)
		return UNDECIDED;
	method = field[METHOD];
	if (strcmp(field[ADDRESS], "all") != 0 && strcmp(field[ADDRESS], "samenet") != 0) {
		if (!subnet_parse(field[ADDRESS], &net))
			return UNDECIDED;
		if (subnet_apply_mask(&net, method))
			method = field[AFTER_MASK];
	}
	if (!subnet_contains(&net, guests))
		return UNDECIDED;
	if (strcmp(method, "reject") != 0)
		return ADMITTED;
	if (strcmp(field[TYPE], "host") == 0 && strcmp(field[DATABASE], "all") == 0 && strcmp(field[USER], "all") == 0)
		return REJECTED;
	return UNDECIDED;
}

int pg_access_check(const char *hba_path, const struct network *guests, struct err *e)
{
	enum verdict verdict = UNDECIDED;
	struct buf text = {0};
	int rc = file_read_tail(hba_path, FILE_MAX, &text, e);

	for (char *rest = text.data; rest != NULL && verdict == UNDECIDED;)
		verdict = judge(strsep(&rest, "\n"), &guests->own);
	buf_done(&text);
	if (rc != ERR_OK || verdict == ADMITTED)
		return rc;
	return err_set(e, ERR_REFUSED, "add an hba rule for that network");
}
