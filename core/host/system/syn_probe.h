/* Tests whether a TCP port answers, without completing the handshake: the server accepts no connection, forks nothing and logs
 * nothing. It needs no privileges. */
#ifndef RUN_SYN_PROBE_H
#define RUN_SYN_PROBE_H

#include <stdint.h>
#include <uv.h>

enum syn_result {
	SYN_NOT_SENT, /* no probe, or this host had no socket for it */
	SYN_NO_ANSWER,
	SYN_OPEN,
	SYN_REFUSED
};

struct syn_probe;

/* address: numeric. Returned: end it with syn_probe_finish. NULL: it could not be sent. */
struct syn_probe *syn_probe_start(uv_loop_t *loop, const char *address, uint16_t port);

/* The result so far. Frees *probe and sets it to NULL. */
enum syn_result syn_probe_finish(struct syn_probe **probe);

#endif
