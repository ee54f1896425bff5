/* One process is the whole cluster: it is the majority that elects the leader and grants the controller's lease. So the steps
 * of a controller (a generation of its own, committed; then the lease) are taken here once, and the lease has no end. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/admin/admin.h"
#include "store/backup/backup.h"
#include "store/backup/rebuild.h"
#include "store/backup/restore.h"
#include "store/client/embedded.h"
#include "store/client/internal.h"
#include "store/dq/dq_sync.h"
#include "store/frontend/frontend.h"
#include "store/frontend/function/function.h"
#include "store/node/node.h"
#include "store/node/node_identity.h"
#include "store/shim/workers.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define LEADER_MS 10000 /* a lone voter elects itself at once; its log may be long to read */

struct embedded {
	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	bool is_started; /* or has failed: e says which */
	struct err e;

	uv_loop_t loop;
	uv_async_t stop;
	struct config *config;
	struct node *node;
	struct admin *admin;
	struct frontend *frontend;
};

/* --- start, in the thread --- */

/* Everything later is written under this generation, which also numbers the revisions. */
static int take_control(struct embedded *m, int64_t *ret_generation, struct err *e)
{
	struct dq_sync *s = dq_sync_new(node_local_address(m->node), "mha");
	struct dq_value params[2] = {dq_param_text(m->config->node)};
	int64_t members;
	int rc = dq_sync_wait_leader(s, node_id(m->node), LEADER_MS, e);

	if (rc == 0)
		rc = dq_sync_migrate(s, migrations_mha, e);
	if (rc == 0)
		rc = dq_sync_number(s, "SELECT count(*) FROM node", &members, e);
	if (rc == 0 && members > 1)
		rc = err_set(e, ERR_INVAL,
		             "%s belongs to a cluster of %" PRId64 " nodes: connect to it with mha_connect instead",
		             m->config->state_dir, members);
	params[1] = dq_param_integer(clock_wall_ms());
	if (rc == 0)
		rc = dq_sync_exec(s, "UPDATE controller SET generation = generation + 1, node = ?1, since = ?2", params, 2, e);
	if (rc == 0)
		rc = dq_sync_number(s, "SELECT generation FROM controller", ret_generation, e);
	dq_sync_free(s);
	return rc;
}

static int start(struct embedded *m, struct err *e)
{
	int64_t generation = 0;
	int rc = node_start_alone(&m->loop, m->config, &m->node, e);

	if (rc == 0)
		rc = take_control(m, &generation, e);
	if (rc == ERR_SQL)
		return err_wrap(e, "could not update the system database; if it is corrupt, use mha_repair()");
	if (rc != 0)
		return rc;
	m->admin = admin_new(&m->loop, m->node, m->config);
	admin_set_lease(m->admin, (uint64_t)generation, INT64_MAX);
	return frontend_start(&m->loop, m->config, m->node, m->admin, &m->frontend, e);
}

/* --- stop: front end, admin, node; each needs the ones after it --- */

static void admin_closed_cb(void *arg)
{
	struct embedded *m = arg;

	node_stop(m->node);
	m->node = NULL;
	uv_close((uv_handle_t *)&m->stop, NULL);
}

static void frontend_stopped_cb(void *arg)
{
	struct embedded *m = arg;

	if (m->admin != NULL)
		admin_close(m->admin, admin_closed_cb, m);
	else
		admin_closed_cb(m);
}

static void stop_cb(uv_async_t *async)
{
	struct embedded *m = async->data;

	if (m->frontend != NULL)
		frontend_stop(m->frontend, frontend_stopped_cb, m);
	else
		frontend_stopped_cb(m);
}

/* --- the thread --- */

static void initialize_sqlite(void)
{
	(void)sqlite3_initialize(); /* after a failure, its first use tries again and reports the error */
}

/* SQLite tests whether it is initialized without a lock, which is a data race if two stores open at once. After a success, call
 * workers_release. */
static int prepare_thread(struct err *e)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, initialize_sqlite);
	return workers_hold(e);
}

/* In the application's language the decimal point may be a comma, and "limit" another word than "LIMIT". dqlite's own thread
 * goes on in it: what it does for us depends on neither. */
static void *run(void *arg)
{
	struct embedded *m = arg;
	struct err e = ERR_INIT;
	locale_t before = plain_begin();
	int rc = prepare_thread(&e);
	bool has_workers = rc == 0;

	if (rc == 0)
		rc = start(m, &e);
	pthread_mutex_lock(&m->lock);
	m->e = e;
	m->e.code = rc;
	m->is_started = true;
	pthread_cond_signal(&m->changed);
	pthread_mutex_unlock(&m->lock);
	if (rc != 0)
		stop_cb(&m->stop);
	uv_run(&m->loop, UV_RUN_DEFAULT);
	if (has_workers)
		workers_release();
	plain_end(before);
	return NULL;
}

static void embedded_free(struct embedded *m)
{
	uv_loop_close(&m->loop);
	pthread_cond_destroy(&m->changed);
	pthread_mutex_destroy(&m->lock);
	config_free(m->config);
	free(m);
}

int embedded_start(struct config *c, struct embedded **ret, struct err *e)
{
	struct embedded *m = mem_alloc(sizeof *m);
	int rc = uv_loop_init(&m->loop);

	if (rc != 0) {
		config_free(c);
		free(m);
		return err_sys(e, -rc, "could not create the store's event loop");
	}
	m->config = c;
	pthread_mutex_init(&m->lock, NULL);
	pthread_cond_init(&m->changed, NULL);
	uv_async_init(&m->loop, &m->stop, stop_cb);
	m->stop.data = m;
	rc = thread_start(&m->thread, run, m); /* those that it starts take no signals either */
	if (rc != 0) {
		uv_close((uv_handle_t *)&m->stop, NULL);
		uv_run(&m->loop, UV_RUN_DEFAULT);
		embedded_free(m);
		return err_sys(e, rc, "could not start the store's thread");
	}
	pthread_mutex_lock(&m->lock);
	while (!m->is_started)
		pthread_cond_wait(&m->changed, &m->lock);
	pthread_mutex_unlock(&m->lock);
	if (m->e.code == 0) {
		*ret = m;
		return 0;
	}
	*e = m->e;
	pthread_join(m->thread, NULL);
	embedded_free(m);
	return (int)e->code;
}

void embedded_stop(struct embedded *m)
{
	if (m == NULL)
		return;
	uv_async_send(&m->stop);
	pthread_join(m->thread, NULL);
	embedded_free(m);
}

struct raft_status embedded_status(const struct embedded *m)
{
	return node_status(m->node);
}

/* --- backup and restore --- */

/* Runs on a thread of the library, so that the caller's signals, locale and stack size do not matter. */
struct task {
	int (*run)(struct task *t);
	const struct config *config;
	const struct node *node;
	const char *path;
	bool is_applied; /* of a repair */
	struct buf *report;
	struct err *e;
	int rc;
};

static void *task_main(void *arg)
{
	struct task *t = arg;
	locale_t before = plain_begin();

	t->rc = prepare_thread(t->e);
	if (t->rc == 0) {
		t->rc = t->run(t);
		workers_release();
	}
	plain_end(before);
	return NULL;
}

static int run_task(struct task *t)
{
	pthread_t thread;
	int rc = thread_start(&thread, task_main, t);

	if (rc != 0)
		return err_sys(t->e, rc, "could not start a thread");
	pthread_join(thread, NULL);
	return t->rc;
}

static int back_up(struct task *t)
{
	return backup_alone(t->config, t->node, t->path, t->e);
}

int embedded_backup(struct embedded *m, const char *path, struct err *e)
{
	struct task t = {.run = back_up, .config = m->config, .node = m->node, .path = path, .e = e};
	int rc;

	pthread_mutex_lock(&m->lock);
	rc = run_task(&t);
	pthread_mutex_unlock(&m->lock);
	return rc;
}

static int fill_cb(void *arg, const struct identity *id, const char *dir, struct err *e)
{
	const struct task *t = arg;
	struct restore r = {.config = t->config, .id = id->id};
	char keys[PATH_MAX];

	snprintf(keys, sizeof keys, "%s/tls", t->config->state_dir); /* a cluster's backup has keys */
	if (mkdir(keys, S_IRWXU) != 0 && errno != EEXIST)
		return err_sys(e, errno, "could not create directory %s", keys);
	str_copy(r.path, sizeof r.path, t->path);
	str_copy(r.dir, sizeof r.dir, dir);
	str_copy(r.address, sizeof r.address, id->address);
	restore_run(&r);
	(void)rmdir(keys); /* if it is empty */
	*e = r.e;
	return (int)e->code;
}

static int restore(struct task *t)
{
	function_install(); /* a schema may use the front end's collations */
	return node_create_alone(t->config, fill_cb, t, t->e);
}

int embedded_restore(const struct config *c, const char *path, struct err *e)
{
	struct task t = {.run = restore, .config = c, .path = path, .e = e};

	return run_task(&t);
}

static int repair(struct task *t)
{
	struct node_disk d = {.may_renew_identity = true};
	int rc = node_disk_open(&d, t->config, t->e);

	function_install();
	if (rc == 0 && node_disk_has_peers(&d))
		rc = err_set(t->e, ERR_INVAL, "%s belongs to a cluster of several nodes: use `mhad repair`", d.dir);
	if (rc == 0)
		rc = rebuild_repair(&d, t->is_applied, t->report, t->e);
	node_disk_close(&d);
	return rc;
}

int embedded_repair(const struct config *c, bool is_applied, struct buf *report, struct err *e)
{
	struct task t = {.run = repair, .config = c, .is_applied = is_applied, .report = report, .e = e};

	return run_task(&t);
}
