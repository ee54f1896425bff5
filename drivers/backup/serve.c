#include "drivers/backup/serve.h"

#include "core/base/try.h"
#include "drivers/backup/dispatch.h"
#include "core/base/log.h"
#include "drivers/backup/install.h"
#include "drivers/backup/staged.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/task.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void order_free(struct backup_order **order)
{
	backup_order_set(order, NULL);
}

static void serve_order(struct driver_ctx *ctx, const struct backup_order *order)
{
	struct backup_answer *answer = dispatch_order(ctx, order);

	task_send(NULL, backup_answer_json(answer));
	backup_answer_set(&answer, NULL);
}

json_t *backup_await_order(void)
{
	procs_reset_oom_score(getpid());
	return task_poll(WORK_FD, -1) ? task_receive() : nullptr;
}

/* NULL: none has come, or an invalid one has been refused. */
static struct backup_order *read_order(json_t *message)
{
	struct backup_answer refusal = {.is_done = true, .code = ERR_PROTOCOL};
	struct backup_order *order;
	struct err e = ERR_INIT;

	order = backup_order_read(message, &e);
	if (order == NULL && message != NULL) {
		STR_COPY(refusal.error, e.text);
		task_send(NULL, backup_answer_json(&refusal));
	}
	return order;
}

void backup_serve(struct driver_ctx *ctx, json_t *message)
{
	AUTO(order_free) struct backup_order *order = read_order(message);

	if (order != NULL)
		serve_order(ctx, order);
}

/* The order must not choose where this user writes its temporary files. */
static void serve_rekey(struct backup_order order)
{
	char dir[] = "/tmp/mha4rdb-keys-XXXXXX";
	struct err e = ERR_INIT;

	if (mkdtemp(dir) == NULL) {
		log_error("backup", "could not create a directory in /tmp: %s", strerror(errno));
		return;
	}
	order.work_dir = dir;
	serve_order(NULL, &order);
	if (file_remove_tree(dir, true, &e) != ERR_OK)
		log_warn("backup", "could not remove temporary files: %s", e.text);
}

void backup_serve_keys(void)
{
	json_auto_t *message = backup_await_order();
	AUTO(order_free) struct backup_order *order = read_order(message);

	if (order != NULL && order->op == BACKUP_OP_REKEY)
		serve_rekey(*order);
}

static int sweep_operation(const struct driver_ctx *ctx, const char *operation, struct err *e)
{
	char dir[PATH_MAX];

	if (set_aside_work_dir(ctx, operation, dir, sizeof dir, NULL) != ERR_OK)
		return ERR_OK; /* the next operation reports it */
	TRY(file_remove_some(dir, e));
	if (strcmp(operation, OPERATION_RESTORE) != 0 || install_on_trial(ctx) != 0)
		return ERR_OK;
	return staged_expire(ctx, e);
}

int backup_sweep(const struct driver_ctx *ctx, struct err *e)
{
	static const char *const operations[] = {OPERATION_BASE, "drill", OPERATION_RESTORE};

	for (size_t i = 0; i < countof(operations); i++) {
		AUTO(operation_unlock_local) int lock = -1;

		if (operation_lock(ctx, operations[i], false, &lock, NULL) == ERR_OK)
			TRY(sweep_operation(ctx, operations[i], e));
	}
	return ERR_OK;
}
