#include "drivers/check/doctor_note.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <string.h>

#define LINES_MAX 60

void doctor_note(struct doctor *d, bool is_ok, const char *what, const char *said)
{
	int lines = 0, len;

	fprintf(d->out, "%-6s%s (%d ms)\n", is_ok ? "ok" : "WRONG", what, (int)(clock_now_ms() - d->since_ms));
	for (; said != NULL && *said != '\0' && lines < LINES_MAX; lines++) {
		len = (int)strcspn(said, "\n");
		if (len > 0)
			fprintf(d->out, "        %.*s\n", len, said);
		said += len + (said[len] == '\n');
	}
	d->checks++;
	d->failures += !is_ok;
	d->since_ms = clock_now_ms();
}

void doctor_note_rows(struct doctor *d, const char *what, const PGresult *rows)
{
	AUTO(buf_done) struct buf b = {};
	int row, column;

	for (row = 0; row < PQntuples(rows); row++)
		for (column = 0; column < PQnfields(rows); column++)
			buf_printf(&b, "%s=%s%s", PQfname(rows, column),
			           PQgetisnull(rows, row, column) ? "NULL" : PQgetvalue(rows, row, column),
			           column + 1 < PQnfields(rows) ? "  " : "\n");
	doctor_note(d, true, what, b.len > 0 ? b.data : "no rows");
}
