/* Finds out whether a TCP client's host has died: within seconds while its session can block writers, and slowly otherwise. */
#ifndef STORE_FRONTEND_KEEPALIVE_H
#define STORE_FRONTEND_KEEPALIVE_H

#include <stdbool.h>
#include <uv.h>

#define KEEPALIVE_TICK_MS 1000

void keepalive_set(uv_tcp_t *tcp, bool is_urgent);

/* Several probes or retransmissions have had no answer. A client that is only slow to read still acknowledges them. */
bool keepalive_has_failed(const uv_tcp_t *tcp);

#endif
