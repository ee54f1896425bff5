/* The status page: files of core/api/ui that are built into mhad and the same for everybody. What they show, the browser asks
 * the API for, as whoever signs in. */
#ifndef API_PAGE_H
#define API_PAGE_H

#include "core/link/link.h"

struct page_file {
	const char *path, *type;
	const char *version; /* of its content, as ETag has it */
	const char *text;
};

extern const struct page_file page_files[]; /* by contrib/embed.cmake; the last has no path */

void page_answer(struct http_request *r);

#endif
