/* INSERT, UPDATE and DELETE. */
#ifndef STORE_FRONTEND_WRITE_H
#define STORE_FRONTEND_WRITE_H

#include "store/frontend/translate/translator.h"

/* Returns the statement without RETURNING, whose columns go to *ret_returning. */
const char *write_translate(struct translator *t, const struct query *q, struct list *ret_returning);

#endif
