/* One step per line: the one way to pass an error on, and the one way to release a local.
 *
 *	AUTO(buf_done) struct buf text = {};
 *
 *	TRY(file_read(path, &text, e));
 *	TRY(parse(&text, ret, e));
 *	return ERR_OK;
 */
#ifndef BASE_TRY_H
#define BASE_TRY_H

#include "core/base/err.h"
#include "core/base/str.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Returns the step's code from the calling function, unless it is ERR_OK. */
#define TRY(step)                                                                                                              \
	do {                                                                                                                   \
		int try_rc = (step);                                                                                           \
		if (try_rc != ERR_OK)                                                                                          \
			return try_rc;                                                                                         \
	} while (0)

/* Calls release(&local) when the local goes out of scope, in the reverse order of declaration. Initialize the local where it is
 * declared, and do not jump past that. */
#define AUTO(release) [[gnu::cleanup(release)]]

/* For a destructor that takes the pointer itself: defines destructor_local, to be named in AUTO. */
#define DEFINE_RELEASE(type, destructor)                                                                                       \
	static inline void destructor##_local(typeof(type) *local)                                                             \
	{                                                                                                                      \
		if (*local != nullptr)                                                                                         \
			destructor(*local);                                                                                    \
	}

/* For any pointer from malloc. */
static inline void free_local(void *local)
{
	free(*(void **)local);
}

/* For a descriptor, or -1, whose close has no result that matters. It keeps errno. */
static inline void close_local(const int *fd)
{
	int saved = errno;

	if (*fd >= 0)
		close(*fd);
	errno = saved;
}

DEFINE_RELEASE(char *, mem_free_secret)
DEFINE_RELEASE(DIR *, closedir)
/* For a stream that is only read: the result of fclose is lost. */
DEFINE_RELEASE(FILE *, fclose)

#endif
