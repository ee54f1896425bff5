#include "core/api/routes/page.h"

#include "core/link/message.h"

#include <string.h>

/* Nothing from elsewhere, nothing written into the page, and no other page around it that could guide a click. */
static const char policy[] = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
                             "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

void page_answer(struct http_request *r)
{
	const struct page_file *f = page_files;

	while (f->path != NULL && strcmp(f->path, http_path(r)) != 0)
		f++;
	if (f->path == NULL) {
		api_error(r, ERR_NOTFOUND, "file not found", "the status page is at /");
		return;
	}
	http_header(r, "content-security-policy:", policy);
	http_header(r, "x-content-type-options:", "nosniff");
	http_header(r, "cache-control:", "no-cache"); /* asked for again each time: an upgrade shows at once */
	http_header(r, "etag:", f->version);
	if (strcmp(http_known_version(r), f->version) == 0)
		http_reply(r, 304, f->type, "");
	else
		http_reply(r, 200, f->type, f->text);
}
