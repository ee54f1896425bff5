/* Finds the settings of a database that is about to be adopted. */
#ifndef DRIVERS_MYSQL_SURVEY_H
#define DRIVERS_MYSQL_SURVEY_H

#include "drivers/common/survey.h"

/* See struct driver. */
int my_survey(struct driver_ctx *ctx, struct survey *s, struct err *e);

#endif
