/* What the files of the link share: link.c (hub, libwebsockets), link_listen.c (sockets), link_guest.c (who comes in),
 * link_conn.c (connections), link_peer.c (links), link_frame.c (their frames), link_http.c (requests), link_request.c (what
 * they say). */
#ifndef RUN_LINK_INTERNAL_H
#define RUN_LINK_INTERNAL_H

#include "core/config/catalog.h"
#include "core/base/str.h"
#include "core/crypto/tls.h"
#include "core/link/link.h"

#include <libwebsockets.h>
#include <stdint.h>

#define LINK_PROTOCOL          "mha-peer-1"
#define LINK_PATH              "/v1/peer"
#define LINK_TICK_MS           25    /* while a link is to be made */
#define LINK_CALM_TICK_MS      500   /* else */
#define LINK_REDIAL_MS         100   /* from one attempt to the next while a peer is down */
#define LINK_REDIAL_REFUSED_MS 1000  /* after a refusal: only the other side's state can change the answer */
#define LINK_CONNECT_MS        1000  /* TCP connect of the oldest attempt; the others get LINK_REDIAL_MS */
#define LINK_NEIGHBOR_MS       60000 /* for so long after a link is lost, the peer's MAC address is kept */
#define LINK_HANDSHAKE_MS      1000  /* from the TCP connection to the welcome */
#define LINK_SILENCE_MS        1500  /* the owner sends heartbeats every 300 ms */
#define LINK_USER_TIMEOUT_MS   1000
#define LINK_QUEUE_MAX         (2 * 1024 * 1024)
#define LINK_GUESTS_MAX        64 /* connections that have not been admitted to another pool */
#define LINK_BACKLOG_MAX       512 /* accepted, and waiting to become guests */
#define LINK_ROOTS_MAX         128
#define LINK_CONNS_MAX         (LINK_GUESTS_MAX + LINK_ROOTS_MAX + LINK_CLIENTS_MAX + 4 * CONFIG_NODES_MAX)
#define LINK_LOCAL_NAME        "the unix socket"
#define LINK_GREETING_MS       3000 /* from the TCP connection to its first request or upgrade, TLS handshake included */
#define HTTP_BODY_MAX          (64 * 1024)
#define HTTP_HEADER_BYTES_MAX  (32 * 1024)
#define HTTP_HEADERS_BUFFER    UINT16_MAX /* beyond it, libwebsockets closes the connection without a callback */
#define HTTP_TRACE_SIZE        56         /* version, trace, parent, flags */
#define HTTP_BEARER_SIZE       80
#define LINK_HTTP_SESSION_SIZE sizeof(void *)
#define HTTP_PATH_SIZE         1024

/* Each pool has its own limit, so none can take the connections of another. A peer has one link and a few attempts. */
enum conn_pool { POOL_GUEST, POOL_CLIENT, POOL_ROOT, POOL_PEER, POOL_COUNT };

struct frame {
	struct frame *next;
	size_t len;
	char *data; /* LWS_PRE bytes of room, then len bytes */
};

/* One connection, dialled or accepted, HTTP or WebSocket. It lives from the dial or the accept until libwebsockets destroys its
 * wsi; conn_drop takes it away from its peer earlier, so that nobody waits for a close handshake with a host that is gone. */
struct conn {
	struct conn *prev, *next;
	struct link_hub *hub;
	uintptr_t id; /* the opaque user data of its wsi; see conn_of */
	struct lws *wsi;
	struct peer *peer; /* NULL until an accepted connection has said its name, and after conn_drop */
	char from[64];     /* the other end's address, or "the unix socket" */
	bool is_local;     /* came by the unix socket */
	bool is_secure;    /* encrypted */
	bool is_shaken;    /* the TLS handshake is done */
	bool is_asked;     /* who it is has been looked at */
	bool is_from_peer; /* by its address, which proves nothing */
	enum conn_pool pool;
	enum http_who who;
	char name[33];
	struct credential credential;
	char why[256];   /* it may not do what an administrator may */
	bool is_node;    /* its certificate may open a peer link */
	bool is_removed; /* its certificate names a removed node, which may connect to learn that */
	bool is_dialled;
	bool is_met;         /* dialled: TCP is connected */
	bool is_open;        /* upgraded: frames may be written */
	bool is_accepted;    /* we have accepted their hello */
	bool is_welcomed;    /* they have accepted ours */
	bool takes_bundles;  /* their build takes several frames in one message */
	bool is_closing;     /* close when the queue is empty */
	bool is_dropped;     /* nothing more is read, written or reported */
	int64_t deadline_ms; /* of connecting, then of the handshake, then of a refusal's last words; 0: none */
	int64_t received_ms;
	int64_t ping_ns, round_trip_ns; /* when the last ping was sent, and how long the last answered one took */
	struct buf rx;
	struct frame *first, *last;
	size_t queued_bytes;
	uint64_t answered_bytes; /* read through TLS before the current HTTP request */
};

/* One place of the configuration's nodes. Name and address are copies: the configuration may replace its texts. */
struct peer {
	char name[33];
	char address[48];
	uint16_t port;
	bool is_there; /* a peer: listed, not removed, not this node */
	bool is_removed;
	bool is_ours_to_dial;
	struct conn *up;
	int64_t next_dial_ms;
	int64_t lost_ms, confirmed_ms; /* when its link went down (0: never), and the last link_keep_neighbor */
	char refusal[256];             /* last one logged */
};

struct listener {
	uv_poll_t poll;
	int fd; /* -1: not open */
	bool is_polled;
	bool is_local; /* the unix socket */
	char vip[48];  /* of a VIP's listener, also if it could not be opened; "": the slot is unused */
	struct link_hub *hub;
};

/* Refused connections, so that each address and reason is logged once a minute, however often it comes. */
struct refusal {
	char from[64], reason[256];
	int64_t since_ms; /* 0: free */
	unsigned repeats;
};

#define REFUSALS_MAX 32
struct refusals {
	struct refusal list[REFUSALS_MAX];
	unsigned others; /* since all places were taken */
	int64_t others_said_ms;
};

struct backlog {
	uv_idle_t turn;
	struct arrival *arrivals;
	unsigned count;
};

struct link_hub {
	uv_loop_t *loop;
	const struct config *config;
	struct link_handlers h;
	struct lws_context *context; /* libwebsockets clears it when it has gone */
	struct lws_vhost *vhost;     /* unencrypted: the unix socket, and everything with tls: {mode: insecure-plaintext} */
	struct lws_vhost *secure;    /* encrypted; NULL until there are credentials */
	struct tls *tls;
	SSL_CTX *client_ctx;
	bool is_tls_off, is_open; /* is_open: listening at the port and dialling */
	unsigned tls_number;      /* of tls_refresh, when connections were last checked */
	int64_t looked_ms;        /* for credentials */
	char problem[512];        /* last one logged that keeps the port closed */
	char alert[256];          /* why the TLS handshake that has just failed did so; "" not known */
	struct listener listeners[3];
	struct listener api_listener; /* on the management network */
	int64_t api_failed_ms;        /* when it could not be opened; 0: never */
	struct listener vip_listeners[CATALOG_VIPS_MAX];
	struct refusals refusals;
	struct backlog backlog;
	uv_timer_t tick;
	int64_t ticked_ms;
	struct peer peers[CONFIG_NODES_MAX];
	uintptr_t last_conn_id;
	struct conn *conns; /* the newest first */
	unsigned conns_count, pool_counts[POOL_COUNT];
	struct http_request *requests;
	char *hello;
	uint64_t sent_bytes;
	bool is_stopping;
	unsigned stop_ticks;
	unsigned open_handles; /* of libuv, ours */
};

struct http_request {
	struct http_request *prev, *next;
	struct link_hub *hub;
	struct lws *wsi; /* NULL: the client has gone */
	const char *method;
	char path[HTTP_PATH_SIZE];
	char *args[HTTP_ARGS_MAX]; /* decoded "name=value" */
	unsigned args_count;
	struct buf body;
	bool is_too_large;
	bool is_with_owner; /* handed over, not answered yet: the owner's pointer must stay good */
	bool is_answered;
	bool must_close;
	bool is_head_sent;
	int status;
	char *content_type, *reply;
	enum http_who who;
	struct credential credential;
	int64_t since_ms, at_ms;
	char name[33], from[64], why[256];
	char id[HTTP_ID_SIZE], trace[HTTP_TRACE_SIZE], bearer[HTTP_BEARER_SIZE], version[40];
	struct {
		const char *name, *value;
	} headers[HTTP_HEADERS_MAX];
	unsigned headers_count;
	http_answer_cb answer; /* of a request that came another way: there is no wsi */
	void *answer_arg;
};

/* link.c */
int link_make_vhost(struct link_hub *l, struct lws_vhost **ret, struct err *e) MUST_USE; /* &l->vhost or &l->secure */
/* A link is to be made anew: sooner than calm times would look. */
void link_hurry(struct link_hub *l);

/* link_tls.c */
/* Listen and dial. ERR_NOTFOUND: there is no certificate yet, the tick looks again. */
int link_open(struct link_hub *l, struct err *e) MUST_USE;
void link_tls_tick(struct link_hub *l, int64_t now);
int link_tls_server_context(struct link_hub *l, SSL_CTX *ctx); /* nonzero: it cannot be used */
/* Sets who, name and credential of c by its certificate. ERR_REFUSED says what is wrong with it. */
int link_tls_peer(struct conn *c, const char *expected, struct err *e) MUST_USE;
void link_tls_failed(struct conn *c); /* it ends and its handshake was not done: note why */

/* link_listen.c */
int link_listen(struct link_hub *l, struct err *e) MUST_USE;
int link_listen_local(struct link_hub *l, struct err *e) MUST_USE; /* the unix socket */
void link_listen_api(struct link_hub *l, int64_t now_ms); /* opens `api: listen`, unless it is open */
/* Whether an accepted connection has come in at `api: listen`. */
[[nodiscard]] bool link_is_api_only(const struct link_hub *l, int fd);
void link_listen_vips(struct link_hub *l); /* follows the VIPs of the configuration; at most once in a turn of the loop */
void link_unlisten(struct link_hub *l);
void link_set_socket_options(int fd);
/* Tells the kernel that the cached MAC address of this host is still valid. Nothing is sent. */
void link_keep_neighbor(const char *address, uint16_t port);

/* link_backlog.c */
void backlog_init(struct link_hub *l);
void backlog_add(struct link_hub *l, int fd, const char *from, bool is_from_peer); /* fd is taken */
void backlog_close(struct link_hub *l);

/* link_guest.c */
/* fd is taken: handed to libwebsockets, or closed. A TLS connection passes through the backlog first. */
void guest_accept(struct link_hub *l, int fd, bool is_local);
void guest_admit(struct link_hub *l, int fd, bool is_local);
/* Look at who is at the other end, once; afterwards who, name and why of c are set. */
void guest_identify(struct conn *c);
/* Does a page of another site send this request? */
bool guest_is_foreign(struct lws *wsi);
void refusal_note(struct link_hub *l, const char *from, const char *reason);
void refusals_tick(struct link_hub *l, int64_t now);

/* link_conn.c */
struct conn *conn_new(struct link_hub *l, struct lws *wsi);
/* Take c away from its peer. The owner hears of it if the link was up. Nothing is awaited from the other side. The wsi is
 * closed by the callback that is running, if it is c's own, else at the next tick: this may be inside a callback of
 * libwebsockets. */
void conn_drop(struct conn *c, const char *reason);
void conn_drop_and_log(struct conn *c, const char *reason);
void conn_free(struct conn *c);
void conn_kill(struct conn *c); /* from the tick or a listener only: may free c */
void conn_enter(struct conn *c, enum conn_pool pool);
/* The wsi ends: its conn, if it has one, is freed. Called at every sign of it, since a dial can end without any but the last.
 */
/* NULL if the wsi has no connection, or it has been freed. A wsi holds an id, not a pointer, because it can outlive its
 * connection: when connect() fails immediately, libwebsockets 4.3 returns NULL and destroys the wsi later. */
struct conn *conn_of(struct lws *wsi);
void link_wsi_gone(struct lws *wsi);

/* link_peer.c */
int link_peer_callback(struct lws *wsi, enum lws_callback_reasons reason, void *user, void *in, size_t len);
void link_peers_tick(struct link_hub *l, int64_t now, bool was_stalled);
void link_peers_stop(struct link_hub *l);
void link_peers_greet_again(struct link_hub *l); /* with another hello than before */

/* link_frame.c: the frames of the handshake and the queue */
void conn_queue(struct conn *c, const char *json, size_t len);
int conn_write(struct conn *c); /* from the writable callback; nonzero: close the wsi */
void conn_pong(struct conn *c, const void *payload, size_t len);
char *frame_hello(const struct link_hub *l);
char *frame_welcome(void);
char *frame_refused(const char *reason);

enum frame_kind { FRAME_OTHER = 0, FRAME_HELLO, FRAME_WELCOME, FRAME_REFUSED };
struct greeting {
	char name[33];      /* of a hello */
	bool takes_bundles; /* same */
	char *text;         /* of a hello or a refusal; owned */
};
/* What a frame of the handshake says. */
enum frame_kind frame_parse(const char *text, size_t len, struct greeting *ret);

/* The frames of a message, one after the other; NULL: no more. *at is its beginning at first, `end` its terminating NUL. Each
 * is terminated, which changes the message. */
char *frame_next(char **at, char *end, size_t *ret_len);

/* link_request.c */
struct http_request *request_new(struct link_hub *l);
void request_free(struct http_request *r);
/* It stands in logs and in the store, so it is only taken when it is harmless there; else, and for NULL, one is made. */
void request_set_id(struct http_request *r, const char *id);

/* link_http.c */
int link_http_callback(struct lws *wsi, enum lws_callback_reasons reason, void *user, void *in, size_t len);
void link_http_stop(struct link_hub *l);
/* Has the owner a request of this connection, unanswered? */
bool link_http_is_busy(const struct link_hub *l, const struct lws *wsi);

#endif
