/* Finds the settings of a database that is about to be adopted. */
#ifndef DRIVERS_OPENGAUSS_SURVEY_H
#define DRIVERS_OPENGAUSS_SURVEY_H

#include "drivers/common/survey.h"

/* See struct driver. */
int og_survey(struct driver_ctx *ctx, struct survey *s, struct err *e);

/* After a full build, which keeps the local postgresql.conf: add the adopted settings to it, unless it has had them. */
int og_survey_inherit(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Create postgresql.conf from the text of another node's, without the settings that belong to that node. */
int og_survey_write_shared(const struct driver_ctx *ctx, const char *text, struct err *e) MUST_USE;

#endif
