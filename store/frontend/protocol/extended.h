/* The extended query protocol: prepared statements and portals. */
#ifndef STORE_FRONTEND_EXTENDED_H
#define STORE_FRONTEND_EXTENDED_H

#include "store/frontend/pg/messages.h"

#include <stdbool.h>

struct session;
struct prepared;
struct statement;

/* P B D E C; true when the message was one of them. */
bool extended_handle(struct session *s, struct msg_in *m);
void extended_sync(struct session *s);

/* For PREPARE and EXECUTE. extended_complete: st is what p's text says (taken); extended_keep takes p. */
struct prepared *extended_find(struct session *s, const char *name);
int extended_complete(struct prepared *p, struct statement *st, struct sqlerr *e) MUST_USE;
void extended_keep(struct session *s, struct prepared *p);
bool extended_has_portal(struct session *s, const char *name);

void extended_forget_portals(struct session *s);               /* at the end of a transaction */
bool extended_deallocate(struct session *s, const char *name); /* NULL: all of them. False: there is none of that name */
void extended_done(struct session *s);

#endif
