/* Listening TCP sockets. An address may come late (DHCP, a switch slower than the host) or go for a while: a socket may be
 * there before it, so nobody has to start again when it comes. */
#ifndef BASE_LISTEN_H
#define BASE_LISTEN_H

#include "core/base/err.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

/* address: IPv4 or IPv6, numeric; false: it is neither. */
bool listen_fill(const char *address, uint16_t port, struct sockaddr_storage *ret);

/* Returns a descriptor, non-blocking and CLOEXEC, or -errno; EADDRINUSE: another program listens there. */
int listen_open(const struct sockaddr_storage *at, int backlog) MUST_USE;

/* Is this address on an interface now? */
bool listen_is_here(const char *address);

/* Whether another socket keeps this process from listening there. */
bool listen_is_in_use(const char *address, uint16_t port);

#endif
