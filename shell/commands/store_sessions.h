/* The store's SQL sessions on all nodes: store sessions, store cancel and store terminate. */
#ifndef SHELL_STORE_SESSIONS_H
#define SHELL_STORE_SESSIONS_H

#include "shell/client/shell.h"

int store_sessions(struct shell *sh, const struct options *o, const char *const *args, struct err *e) MUST_USE;
int store_cancel(struct shell *sh, const struct options *o, const char *const *args, struct err *e) MUST_USE;
int store_terminate(struct shell *sh, const struct options *o, const char *const *args, struct err *e) MUST_USE;

#endif
