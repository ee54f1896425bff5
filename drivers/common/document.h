/* The group's configuration document, as the control process leaves it in <state_dir>/config/GROUP: "version N", then one line
 * "SCOPE KIND TEXT" for each entry (core/jobs/group_doc.h). */
#ifndef DRIVERS_DOCUMENT_H
#define DRIVERS_DOCUMENT_H

#include "core/base/str.h"
#include "drivers/common/driver.h"

#include <jansson.h>
#include <stdint.h>

#define DOCUMENT_SCOPES_MAX 20
#define DOCUMENT_SCOPE_SIZE 64

/* The scope of the entries of ALTER SYSTEM and SET PERSIST (persisted.h). The next line repeats each for the scope "all". */
#define DOCUMENT_PERSISTED "node:persisted-settings"

/* The document in effect ("current") or to be validated ("candidate"); "" if there is none. */
[[nodiscard]] int document_read(const struct driver_ctx *ctx, const char *name, struct buf *out, struct err *e);

/* 0 for an empty document. */
uint64_t document_version(const char *text);

/* Append the TEXT of each line with this scope and kind, with its newline. */
void document_pick(const char *text, const char *scope, const char *kind, struct buf *out);

/* Add the settings of a scope to an object of names and values. */
void document_add_settings(const char *text, const char *scope, json_t *settings);

/* Remove both lines of each persisted entry. */
void document_remove_persisted(struct buf *text);

/* The scopes that have entries, in their order. The first is always "all". Returns their number. */
unsigned document_scopes(const char *text, char scopes[DOCUMENT_SCOPES_MAX][DOCUMENT_SCOPE_SIZE]);

typedef int document_restart_fn(struct driver_ctx *ctx, const char *name, bool *ret_needs_restart, struct err *e);
/* Set ctx->note to DBD_RESTART_NOTE for the settings in which the candidate differs from the document in effect. If the server
 * cannot be asked, there is no note. */
void document_note_restarts(struct driver_ctx *ctx, const char *candidate, document_restart_fn *ask);

#endif
