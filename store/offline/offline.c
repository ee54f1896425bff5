#include "store/offline/offline.h"

#include "core/config/roster.h"
#include "store/dq/dq_sync.h"
#include "store/node/node_dqlite.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#define EX_FAILED  1
#define EX_REFUSED 5
#define LATENCY_MS 20
#define LEADER_MS  30000

/* Held until the end, so that mhad cannot start meanwhile. */
static int lock_node(const struct config *c, struct err *e)
{
	char path[512];
	int fd;

	snprintf(path, sizeof path, "%s/mhad.lock", c->run_dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT)
		return 0; /* nothing has run here since the host was booted */
	if (fd < 0)
		return err_sys(e, errno, "%s", path);
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		return err_set(e, ERR_REFUSED, "mhad is running on this node: stop it first");
	return 0;
}

/* The store's files belong to the node's user. */
static int become_user(const struct config *c, struct err *e)
{
	const struct passwd *pw = c->user != NULL && geteuid() == 0 ? getpwnam(c->user) : NULL;

	if (c->user == NULL || geteuid() != 0)
		return 0;
	if (pw == NULL)
		return err_set(e, ERR_NOTFOUND, "the OS user \"%s\" does not exist", c->user);
	if (initgroups(c->user, pw->pw_gid) != 0 || setgid(pw->pw_gid) != 0 || setuid(pw->pw_uid) != 0)
		return err_sys(e, errno, "cannot switch to user %s", c->user);
	return 0;
}

int offline_open(struct node_disk *d, struct config *c, struct err *e)
{
	int rc = lock_node(c, e);

	if (rc == 0)
		rc = become_user(c, e);
	if (rc == 0)
		rc = roster_apply(c, e);
	return rc == 0 ? node_disk_open(d, c, e) : rc;
}

int offline_start(const struct identity *id, const char *dir, struct offline_store *ret, struct err *e)
{
	struct node_dqlite_params p = {.id = id->id, .address = id->address, .dir = dir, .latency_ms = LATENCY_MS};
	char local[DQLITE_LOCAL_CAP];
	struct offline_store s;
	int rc = node_dqlite_take_over(&p, e);

	if (rc == 0)
		rc = node_dqlite_start_private(&p, &s.node, e);
	if (rc != 0)
		return rc;
	s.sync = dq_sync_new(node_dqlite_local_address(p.id, local), "mha");
	rc = dq_sync_wait_leader(s.sync, p.id, LEADER_MS, e);
	if (rc != 0) {
		offline_stop(&s);
		return rc;
	}
	*ret = s;
	return 0;
}

void offline_stop(struct offline_store *s)
{
	dq_sync_free(s->sync);
	node_dqlite_stop(s->node);
}

int offline_end(int rc, const struct err *e)
{
	if (rc == 0)
		return 0;
	fprintf(stderr, "mhad: %s\n", e->text);
	return rc == ERR_REFUSED ? EX_REFUSED : EX_FAILED;
}
