/* uv_listen for a process that can run out of descriptors. Before version 1.45, libuv then repeats accept without returning to
 * its loop, so the store would serve nobody and could not be closed. */
#ifndef STORE_STREAM_LISTEN_H
#define STORE_STREAM_LISTEN_H

#include <uv.h>

/* If cb postpones uv_accept, the loop may not sleep until then. */
int stream_listen(uv_stream_t *server, int backlog, uv_connection_cb cb);

#endif
