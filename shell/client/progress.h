/* One line on stderr that is drawn again and again while something long goes on. On a terminal only. */
#ifndef SHELL_PROGRESS_H
#define SHELL_PROGRESS_H

#include "shell/client/shell.h"

#include <stdbool.h>
#include <stdint.h>

struct progress {
	const char *what; /* "n2": begins the line; borrowed */
	int64_t since_ms; /* when bytes were seen first, */
	uint64_t first;   /* and how many */
	bool is_drawn;
};

/* Somebody looks, and no program reads. */
bool progress_is_wanted(const struct shell *sh);

/* "n2  [=======>            ]  36%  1.2 GB of 3.3 GB, 4 min left". total 0: not known. now_ms: CLOCK_BOOTTIME. */
void progress_line(struct progress *p, uint64_t done, uint64_t total, int64_t now_ms, struct buf *ret);

void progress_draw(struct progress *p, uint64_t done, uint64_t total);
/* Before there are bytes to count, and after. */
void progress_say(struct progress *p, const char *state);
void progress_clear(struct progress *p);

#endif
