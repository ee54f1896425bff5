/* The asking side of a watch: while this node does not lead and its sessions LISTEN, the leader tells it of changes (feed.h).
 * When the leader changes or the link breaks, the next leader is asked from the last change on that was told here: nothing is
 * missed, nothing comes twice. */
#ifndef STORE_FRONTEND_NEWS_H
#define STORE_FRONTEND_NEWS_H

struct works;
struct news;
struct watch_ask;

struct news *news_new(struct works *ws);
void news_stop(struct news *n); /* who waits is told at once */
void news_free(struct news *n);

/* A session listens to one more channel. done comes when it hears of every change from now on; or after some seconds without a
 * leader, and then it is told later to read everything again. */
void news_listen(struct works *ws, void (*done)(void *arg), void *arg);

/* The leader or a link to it has changed. */
void news_poll(struct works *ws);

/* From the link: all that was missed has been told, up to there. */
void news_live(struct works *ws, const struct watch_ask *last);

#endif
