/* The end of a primary that somebody else shall follow. These servers take seconds to stop. To be killed without a loss they
 * need no more than that nothing is under way: what is committed is on the disk. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/common/file.h"
#include "drivers/mysql/my.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FENCE_LIMIT_MS    1000
#define STANDBYS_LIMIT_MS 1000
#define NUMBER_MAX        32

static char *final_path(const struct driver_ctx *ctx, char *buf)
{
	snprintf(buf, MY_PATH_SIZE, "%s/" MY_FINAL, ctx->inst->data_dir);
	return buf;
}

bool my_is_final(const struct driver_ctx *ctx, uint64_t position)
{
	char path[MY_PATH_SIZE];
	struct buf text = {0};
	bool is = file_read_tail(final_path(ctx, path), NUMBER_MAX, &text, NULL) == ERR_OK && text.data != NULL &&
	          strtoull(text.data, NULL, 10) == position;

	buf_done(&text);
	return is;
}

int my_forget_final(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_remove(final_path(ctx, path), e);
}

/* A commit that waits in vain for an acknowledgement holds up the first statement: then the server is stopped as always. */
int my_halt(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[MY_PATH_SIZE], number[NUMBER_MAX];
	struct gtid_set all = {0};
	int64_t since_ms = clock_now_ms(), fenced_ms;
	uint64_t position;
	int rc = my_query(ctx, my_of(ctx)->f->fence, FENCE_LIMIT_MS, NULL, e);

	(void)order;
	fenced_ms = clock_now_ms();
	if (rc == ERR_OK)
		rc = my_own_history(ctx, &all, e);
	position = gtid_position(&all);
	gtid_done(&all);
	if (rc != ERR_OK || (rc = my_write_base(ctx, e)) != ERR_OK ||
	    (rc = my_wait_standbys(ctx, position, STANDBYS_LIMIT_MS, e)) != ERR_OK)
		return rc;
	log_info(ctx->obj, "writes stopped after %lld ms, the replicas caught up after %lld ms",
	         (long long)(fenced_ms - since_ms), (long long)(clock_now_ms() - since_ms));
	snprintf(number, sizeof number, "%" PRIu64 "\n", position);
	return file_write(final_path(ctx, path), number, strlen(number), e);
}
