/* A wish of an operator: recorded in one transaction of this generation, then the controller reads everything again. */
#ifndef API_CHANGE_H
#define API_CHANGE_H

#include "core/base/str.h"
#include "core/link/link.h"

/* sql: statements, each ended by ";"; freed. text is what the event table, the log and the answer say. r is answered. */
void change_record(struct http_request *r, struct buf *sql, const char *text);
/* The same for what may be done twice: when the store's answer is lost in an election, r is served again by the next
 * controller. */
void change_set(struct http_request *r, struct buf *sql, const char *text);

#endif
