/* Checks of a server, its settings and its data. */
#ifndef DRIVERS_OPENGAUSS_CHECK_CHECK_H
#define DRIVERS_OPENGAUSS_CHECK_CHECK_H

#include "drivers/check/inspect.h"
#include "drivers/check/survey.h"

/* examine.c */
void og_examine(struct driver_ctx *ctx, struct doctor *d);

/* hazards.c: versions and settings with which the server cannot be managed. The checks change nothing. */
/* ERR_REFUSED or ERR_INVAL names the first hazard and the remedy. The data directory may be empty. */
[[nodiscard]] int og_hazards_check(struct driver_ctx *ctx, struct err *e);

/* inspect.c: the background checks of openGauss. */
extern const struct driver_inspect og_inspect;
[[nodiscard]] int og_find_local_data(struct driver_ctx *ctx, struct local_data *ret, struct err *e);

/* rival.c */
/* ERR_REFUSED names another manager of database servers that is active on this host. */
[[nodiscard]] int og_check_alone(const struct driver_ctx *ctx, struct err *e);
/* Is a process with this command line (arguments end with NUL) one? Borrowed, static; NULL: no. */
const char *og_rival_of(const char *cmdline, size_t len);

/* survey.c: finds the settings of a database that is about to be adopted. See struct driver. */
int og_survey(struct driver_ctx *ctx, struct survey *s, struct err *e);
/* After a full build, which keeps the local postgresql.conf: add the adopted settings to it, unless it has had them. */
[[nodiscard]] int og_survey_inherit(struct driver_ctx *ctx, struct err *e);
/* Create postgresql.conf from the text of another node's, without the settings that belong to that node. */
[[nodiscard]] int og_survey_write_shared(const struct driver_ctx *ctx, const char *text, struct err *e);

#endif
