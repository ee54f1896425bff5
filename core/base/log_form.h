/* A log line in each of its forms. Inside log. */
#ifndef BASE_LOG_FORM_H
#define BASE_LOG_FORM_H

#include "core/base/log.h"

struct log_record {
	enum log_level level;
	const char *when; /* clock_format_wall */
	const char *prog, *node, *obj, *msg;
	const char *request; /* "" none */
};

/* Each writes a line into buf (at least 1 KiB), cut where it does not fit, and returns its length; nothing ends it with NUL. */
size_t log_form_text(const struct log_record *r, char *buf, size_t size);    /* and a newline */
size_t log_form_json(const struct log_record *r, char *buf, size_t size);    /* and a newline */
size_t log_form_journal(const struct log_record *r, char *buf, size_t size); /* a datagram for systemd-journald */

#endif
