/* CPU scheduling priority for the threads that keep deadlines (docs/adr/0034). All calls are best effort. */
#ifndef BASE_PRIORITY_H
#define BASE_PRIORITY_H

/* In the supervisor, before it drops its privileges: raises its priority and that of its children, each of which calls
 * priority_raise or priority_lower. With CAP_SYS_RESOURCE it also permits them to raise other threads later. */
void priority_permit(void);

/* Gives up the priority that was inherited from the supervisor. */
void priority_lower(void);

/* Raises the calling thread. Threads and processes that it starts later get the normal priority. A thread whose nice value or
 * policy the administrator has changed is left alone. */
void priority_raise(void);

/* From now on neither this process nor its descendants can raise a priority. */
void priority_forbid(void);

#endif
