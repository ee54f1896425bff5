#include "drivers/common/meter.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/ipc/seqsock.h"
#include "drivers/common/work_msg.h"

#include <ftw.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#define EVERY_MS  1000
#define SHARE     20 /* measuring takes a twentieth of the time at the most */
#define PAUSE_MS  50
#define OPEN_DIRS 16

static struct {
	pthread_t thread;
	atomic_bool is_running;
	const char *dir, *except;
	uint64_t total, sum;
} meter;

static int add_size(const char *path, const struct stat *st, int type, struct FTW *at)
{
	if (!meter.is_running)
		return FTW_STOP;
	if (type == FTW_D && meter.except != NULL && strcmp(path + at->base, meter.except) == 0)
		return FTW_SKIP_SUBTREE;
	if (type == FTW_F)
		meter.sum += (uint64_t)st->st_size;
	return FTW_CONTINUE;
}

static void *run(void *arg)
{
	struct work_msg m = {.type = WORK_COPIED};
	int64_t begin_ms, next_ms;

	while (meter.is_running) {
		begin_ms = clock_now_ms();
		meter.sum = 0;
		(void)nftw(meter.dir, add_size, OPEN_DIRS, FTW_ACTIONRETVAL); /* files come and go meanwhile */
		m.order.report.copied_bytes = meter.sum;
		m.order.report.copy_bytes = meter.total;
		if (meter.is_running && seq_send(WORK_FD, &m, sizeof m, NULL) != ERR_OK)
			log_debug("meter", "could not report the progress of %llu bytes", (unsigned long long)meter.sum);
		next_ms = clock_now_ms() + (clock_now_ms() - begin_ms) * SHARE;
		while (meter.is_running && (clock_now_ms() < next_ms || clock_now_ms() < begin_ms + EVERY_MS))
			usleep(PAUSE_MS * 1000);
	}
	return arg;
}

void meter_start(const char *dir, const char *except, uint64_t total)
{
	meter.dir = dir;
	meter.except = except;
	meter.total = total;
	meter.is_running = true;
	if (pthread_create(&meter.thread, NULL, run, NULL) == 0)
		return;
	meter.is_running = false;
	log_warn("meter", "could not start a thread: the progress of the copy will not be shown");
}

void meter_stop(void)
{
	if (!meter.is_running)
		return;
	meter.is_running = false;
	pthread_join(meter.thread, NULL);
}
