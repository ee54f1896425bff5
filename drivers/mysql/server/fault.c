#include "drivers/mysql/server/fault.h"

#include "drivers/host/file.h"
#include "drivers/mysql/server/state.h"

#include <stdio.h>

/* Faults of the data are stored with the data, faults of a running server beside its socket. */
static const struct {
	const char *file;
	enum dbd_fault reported_as;
} faults[MY_FAULT_COUNT] = {
        [MY_FAULT_INCOMPLETE] = {"mha.incomplete", DBD_FAULT_INCOMPLETE},
        [MY_FAULT_PURGED] = {"mha.purged", DBD_FAULT_INCOMPLETE},
        [MY_FAULT_RESET] = {"mha.reset", DBD_FAULT_RESET},
        [MY_FAULT_LOG_FILTER] = {"log-filter", DBD_FAULT_NOT_DURABLE},
        [MY_FAULT_SETTING] = {"not-durable", DBD_FAULT_NOT_DURABLE},
        [MY_FAULT_DIVERGED] = {"diverged", DBD_FAULT_NONE},
        [MY_FAULT_STRANDED] = {"stranded", DBD_FAULT_NONE},
};

static char *fault_path(const struct driver_ctx *ctx, enum my_fault fault, char *buf)
{
	bool is_of_data = faults[fault].reported_as == DBD_FAULT_INCOMPLETE || fault == MY_FAULT_RESET;

	snprintf(buf, MY_PATH_SIZE, "%s/%s", is_of_data ? ctx->inst->data_dir : ctx->socket_dir, faults[fault].file);
	return buf;
}

int fault_set(const struct driver_ctx *ctx, enum my_fault fault, const char *text, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_update(fault_path(ctx, fault, path), text, NULL, e);
}

int fault_clear(const struct driver_ctx *ctx, enum my_fault fault, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_exists(fault_path(ctx, fault, path)) ? file_remove(path, e) : ERR_OK;
}

bool fault_get(const struct driver_ctx *ctx, enum my_fault fault, char *buf, size_t cap)
{
	char path[MY_PATH_SIZE];
	struct buf text = {0};
	bool is_set = file_read_tail(fault_path(ctx, fault, path), MY_PATH_SIZE, &text, NULL) != ERR_NOTFOUND;

	if (is_set && buf != NULL)
		str_copy(buf, cap, text.data != NULL ? text.data : faults[fault].file);
	buf_done(&text);
	return is_set;
}

void fault_report(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	char text[sizeof ret->fault_text];
	int i;

	for (i = 0; i < MY_FAULT_COUNT; i++)
		if (faults[i].reported_as != DBD_FAULT_NONE && fault_get(ctx, (enum my_fault)i, text, sizeof text))
			driver_fault(ret, faults[i].reported_as, "%s", text);
}
