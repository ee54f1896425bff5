#include "drivers/mysql/server/fault.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/state.h"

#include <stdio.h>

#define MAX_PLACES 3

/* Faults of the data are stored with the data, faults of a running server beside its socket. One that a failing disk causes is
 * stored in the first place that can be written. */
enum place { WITH_DATA, BESIDE_SOCKET, ANYWHERE };

static const struct {
	const char *file;
	enum dbd_fault reported_as;
	enum place place;
} faults[MY_FAULT_COUNT] = {
        [MY_FAULT_INCOMPLETE] = {"mha.incomplete", DBD_FAULT_INCOMPLETE, WITH_DATA},
        [MY_FAULT_PURGED] = {"mha.purged", DBD_FAULT_INCOMPLETE, WITH_DATA},
        [MY_FAULT_LOG_LOST] = {"mha.log-lost", DBD_FAULT_INCOMPLETE, ANYWHERE},
        [MY_FAULT_UNLOGGED] = {"mha.unlogged", DBD_FAULT_RESET, ANYWHERE},
        [MY_FAULT_RESET] = {"mha.reset", DBD_FAULT_RESET, WITH_DATA},
        [MY_FAULT_LOG_FILTER] = {"log-filter", DBD_FAULT_NOT_DURABLE, BESIDE_SOCKET},
        [MY_FAULT_SETTING] = {"not-durable", DBD_FAULT_NOT_DURABLE, BESIDE_SOCKET},
        [MY_FAULT_DIVERGED] = {"diverged", DBD_FAULT_NONE, BESIDE_SOCKET},
        [MY_FAULT_STRANDED] = {"stranded", DBD_FAULT_NONE, BESIDE_SOCKET},
        [MY_FAULT_OTHER_VALUES] = {"mha.other-values", DBD_FAULT_NONE, WITH_DATA},
};

/* The fault's i-th possible file, or NULL. */
static char *fault_path(const struct driver_ctx *ctx, enum my_fault fault, int i, char *buf)
{
	const char *const dirs[][MAX_PLACES + 1] = {
	        [WITH_DATA] = {ctx->inst->data_dir},
	        [BESIDE_SOCKET] = {ctx->socket_dir},
	        [ANYWHERE] = {ctx->inst->data_dir, ctx->state_dir, ctx->socket_dir},
	};
	const char *dir = dirs[faults[fault].place][i];

	if (dir == NULL)
		return NULL;
	snprintf(buf, MY_PATH_SIZE, "%s/%s", dir, faults[fault].file);
	return buf;
}

int fault_set(const struct driver_ctx *ctx, enum my_fault fault, const char *text, struct err *e)
{
	char path[MY_PATH_SIZE];
	int rc = ERR_IO;

	for (int i = 0; rc != ERR_OK && fault_path(ctx, fault, i, path) != NULL; i++)
		rc = file_update(path, text, NULL, e);
	return rc;
}

int fault_clear(const struct driver_ctx *ctx, enum my_fault fault, struct err *e)
{
	char path[MY_PATH_SIZE];

	for (int i = 0; fault_path(ctx, fault, i, path) != NULL; i++)
		if (file_exists(path))
			TRY(file_remove(path, e));
	return ERR_OK;
}

/* A file that cannot be read counts, except for the faults that can be anywhere: a dead disk must not prevent a failover. */
bool fault_get(const struct driver_ctx *ctx, enum my_fault fault, char *buf, size_t cap)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	bool is_set = false;

	for (int i = 0; !is_set && fault_path(ctx, fault, i, path) != NULL; i++)
		if (faults[fault].place != ANYWHERE || file_exists(path))
			is_set = file_read_tail(path, MY_PATH_SIZE, &text, NULL) != ERR_NOTFOUND;
	if (is_set && buf != NULL)
		str_copy(buf, cap, text.data != NULL ? text.data : faults[fault].file);
	return is_set;
}

void fault_add(struct dbd_report *ret, enum my_fault fault, const char *text)
{
	driver_fault(ret, faults[fault].reported_as, "%s", text);
	if (fault == MY_FAULT_UNLOGGED)
		ret->is_unlogged = 1;
}

void fault_report(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	char text[sizeof ret->fault_text];
	int i;

	if (!fault_get(ctx, MY_FAULT_OTHER_VALUES, ret->other_values, sizeof ret->other_values))
		ret->other_values[0] = '\0';
	for (i = 0; i < MY_FAULT_COUNT; i++)
		if (faults[i].reported_as != DBD_FAULT_NONE && fault_get(ctx, (enum my_fault)i, text, sizeof text))
			fault_add(ret, (enum my_fault)i, text);
}
