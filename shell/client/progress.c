#include "shell/client/progress.h"

#include "core/base/clock.h"
#include "shell/term/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define BAR_WIDTH       20
#define GUESS_MS        3000 /* so much has to be seen before the rest is guessed */
#define DEFAULT_COLUMNS 80
#define CLEAR_LINE      "\r\033[K"

bool progress_is_wanted(const struct shell *sh)
{
	return sh->out.format == OUT_TABLE && isatty(STDERR_FILENO) == 1;
}

static void add_bar(struct buf *b, unsigned percent)
{
	unsigned i, full = percent * BAR_WIDTH / 100;

	buf_puts(b, "[");
	for (i = 0; i < BAR_WIDTH; i++)
		buf_puts(b, i < full ? "=" : i == full ? ">" : " ");
	buf_printf(b, "] %3u%%  ", percent);
}

static void add_rest(struct buf *b, int64_t left_ms)
{
	if (left_ms < 60000)
		buf_printf(b, ", %" PRId64 " s left", left_ms / 1000 + 1);
	else if (left_ms < 2 * 3600000)
		buf_printf(b, ", %" PRId64 " min left", left_ms / 60000 + 1);
	else
		buf_printf(b, ", %" PRId64 " h left", left_ms / 3600000 + 1);
}

void progress_line(struct progress *p, uint64_t done, uint64_t total, int64_t now_ms, struct buf *ret)
{
	int64_t took_ms = now_ms - p->since_ms;
	char size[16];

	if (p->since_ms == 0) {
		p->since_ms = now_ms;
		p->first = done;
		took_ms = 0;
	}
	buf_printf(ret, "%s  ", p->what);
	if (total == 0) {
		buf_printf(ret, "%s", text_bytes(done, size));
		return;
	}
	if (total < done)
		total = done; /* it was an estimate */
	add_bar(ret, (unsigned)((double)done * 100 / (double)total));
	buf_printf(ret, "%s of ", text_bytes(done, size));
	buf_puts(ret, text_bytes(total, size));
	if (took_ms >= GUESS_MS && done > p->first && done < total)
		add_rest(ret, (int64_t)((double)took_ms * (double)(total - done) / (double)(done - p->first)));
}

static void draw(struct progress *p, const char *line)
{
	struct winsize ws;
	size_t columns = ioctl(STDERR_FILENO, TIOCGWINSZ, &ws) == 0 && ws.ws_col > 0 ? ws.ws_col : DEFAULT_COLUMNS;

	fprintf(stderr, CLEAR_LINE "%.*s", (int)text_prefix(line, columns - 1), line);
	fflush(stderr);
	p->is_drawn = true;
}

void progress_draw(struct progress *p, uint64_t done, uint64_t total)
{
	struct buf b = {0};

	progress_line(p, done, total, clock_now_ms(), &b);
	draw(p, b.data);
	buf_done(&b);
}

void progress_say(struct progress *p, const char *state)
{
	struct buf b = {0};

	buf_printf(&b, "%s  %s", p->what, state);
	draw(p, b.data);
	buf_done(&b);
}

void progress_clear(struct progress *p)
{
	if (p->is_drawn)
		fputs(CLEAR_LINE, stderr);
	p->is_drawn = false;
}
