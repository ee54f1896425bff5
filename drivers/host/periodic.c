#include "drivers/host/periodic.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

static void *run(void *arg)
{
	const struct periodic *p = arg;
	struct pollfd stop = {p->stop_fd, POLLIN, 0};

	while (poll(&stop, 1, p->every_ms) <= 0)
		p->fn();
	return NULL;
}

int periodic_start(struct periodic *p, int every_ms, void (*fn)(void), struct err *e)
{
	int error;

	p->fn = fn;
	p->every_ms = every_ms;
	p->stop_fd = eventfd(0, EFD_CLOEXEC);
	if (p->stop_fd < 0)
		return err_sys(e, errno, "eventfd");
	error = pthread_create(&p->thread, NULL, run, p);
	if (error == 0)
		return ERR_OK;
	close(p->stop_fd);
	return err_sys(e, error, "could not start a thread");
}

void periodic_stop(struct periodic *p)
{
	eventfd_write(p->stop_fd, 1);
	pthread_join(p->thread, NULL);
	close(p->stop_fd);
}
