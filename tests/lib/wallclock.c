/* A wall clock that can be stepped for the processes of one host, without a system call: loaded first (`lab clock`), it adds
 * the seconds that the file named in WALLCLOCK holds, 31 characters, to CLOCK_REALTIME. The other clocks stay what they are. */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#ifndef WALLCLOCK_FILE
#define WALLCLOCK_FILE getenv("WALLCLOCK")
#endif

static const char *ahead = "0";
static int (*real_gettime)(clockid_t, struct timespec *);

static __attribute__((constructor)) void open_file(void)
{
	const char *path = WALLCLOCK_FILE;
	int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *p = fd >= 0 ? mmap(NULL, 32, PROT_READ, MAP_SHARED, fd, 0) : MAP_FAILED;

	real_gettime = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
	if (p != MAP_FAILED)
		ahead = p;
	if (fd >= 0)
		close(fd);
}

int clock_gettime(clockid_t id, struct timespec *ts)
{
	int rc = real_gettime(id, ts);

	if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)
		ts->tv_sec += strtol(ahead, NULL, 10);
	return rc;
}

int gettimeofday(struct timeval *restrict tv, void *restrict zone)
{
	struct timespec ts;

	(void)zone;
	clock_gettime(CLOCK_REALTIME, &ts);
	*tv = (struct timeval){.tv_sec = ts.tv_sec, .tv_usec = ts.tv_nsec / 1000};
	return 0;
}

/* The kernel waits by the real clock, so a deadline is shifted back. Otherwise MariaDB's threads would spin, or sleep for
 * years. A condition variable does not say which clock it uses: it is the one nearer to the deadline. */
int pthread_cond_timedwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict lock, const struct timespec *restrict until)
{
	struct timespec wall, uptime, real = *until;

	clock_gettime(CLOCK_REALTIME, &wall);
	clock_gettime(CLOCK_MONOTONIC, &uptime);
	if (labs(until->tv_sec - uptime.tv_sec) < labs(until->tv_sec - wall.tv_sec))
		return pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, until);
	real.tv_sec -= strtol(ahead, NULL, 10);
	return pthread_cond_clockwait(cond, lock, CLOCK_REALTIME, &real);
}

/* Likewise: openGauss exits if this times out. */
int pthread_timedjoin_np(pthread_t thread, void **ret, const struct timespec *until)
{
	struct timespec real = *until;

	real.tv_sec -= strtol(ahead, NULL, 10);
	return pthread_clockjoin_np(thread, ret, CLOCK_REALTIME, &real);
}

time_t time(time_t *ret)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	if (ret != NULL)
		*ret = ts.tv_sec;
	return ts.tv_sec;
}
