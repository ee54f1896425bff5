/* What follows from the table of core/base/server_report.h at run time. */
#ifndef IPC_REPORT_FIELDS_H
#define IPC_REPORT_FIELDS_H

#include "core/base/server_report.h"
#include "core/ipc/fields.h"

/* The field table of struct server_report. */
extern const struct field server_report_fields[];

/* Copies the fields of `sources`, a set of enum report_source. */
void server_report_take(struct server_report *to, const struct server_report *from, unsigned sources);

#endif
