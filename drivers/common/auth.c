#include "drivers/common/auth.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/host/file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CERTIFICATE     "server.pem"
#define SHARED_SIZE     (DRIVER_PATH_SIZE + 64)
#define CERTIFICATE_MAX (256 * 1024)
#define MODE_MAX        32
#define WAIT_MS         8000
#define POLL_MS         10
#define BUNDLE_MAX      (1 << 20)
#define CHECK_EVERY_MS  5000

static char *shared_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, SHARED_SIZE, "%s/config/%s/%s", ctx->cfg->state_dir, ctx->inst->group, name);
	return buf;
}

/* A file that exists but cannot be understood must not open the server to more peers. */
enum replication_auth auth_mode(const struct driver_ctx *ctx)
{
	enum replication_auth mode = AUTH_UNKNOWN;
	char path[SHARED_SIZE];
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(shared_path(ctx, REPLICATION_AUTH_FILE, path), MODE_MAX, &text, NULL);

	if (text.data != NULL)
		mode = replication_auth_parse(text.data);
	return mode == AUTH_UNKNOWN && rc == ERR_OK ? AUTH_REQUIRED : mode;
}

int auth_copy_certificate(const struct driver_ctx *ctx, const char *name, bool *ret_changed, struct err *e)
{
	char from[SHARED_SIZE], to[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf pem = {};
	int rc = file_read_tail(shared_path(ctx, CERTIFICATE, from), CERTIFICATE_MAX, &pem, e);

	if (rc == ERR_NOTFOUND || (rc == ERR_OK && pem.len == 0))
		return err_set(e, ERR_NOTFOUND, "this node has no certificate for its database servers yet");
	TRY(rc);
	return file_update(driver_path(ctx, name, to), pem.data, ret_changed, e);
}

/* The next PEM block with this label, up to its last dash, or NULL. *text moves past it. */
static const char *next_block(const char **text, const char *label, size_t *ret_len)
{
	char begin[48], end[48];
	const char *first, *last;

	snprintf(begin, sizeof begin, "-----BEGIN %s-----", label);
	snprintf(end, sizeof end, "-----END %s-----", label);
	first = *text != nullptr ? strstr(*text, begin) : nullptr;
	last = first != nullptr ? strstr(first, end) : nullptr;
	if (last == nullptr)
		return nullptr;
	*text = last + strlen(end);
	*ret_len = (size_t)(*text - first);
	return first;
}

static void add_blocks(const char *text, const char *label, struct buf *out)
{
	const char *block;
	size_t len;

	while ((block = next_block(&text, label, &len)) != nullptr)
		buf_printf(out, "%.*s\n", (int)len, block);
}

/* The control process has checked the signatures. The first certificate is the node's own. */
static bool has_all_cas(const struct buf *revoked, const char *certificate)
{
	const char *ca;
	size_t len;

	if (revoked->len == 0 || next_block(&certificate, "CERTIFICATE", &len) == nullptr)
		return false;
	while ((ca = next_block(&certificate, "CERTIFICATE", &len)) != nullptr)
		if (memmem(revoked->data, revoked->len, ca, len) == nullptr)
			return false;
	return true;
}

/* The CAs are left out, because a server would trust any that it finds beside the lists. */
int auth_copy_revocations(const struct driver_ctx *ctx, const char *certificate, const char *name, bool *ret_is_complete,
                          bool *ret_changed, struct err *e)
{
	AUTO(buf_done) struct buf own = {}, revoked = {}, lists = {};
	char path[SHARED_SIZE];

	*ret_is_complete = false;
	if (file_read_tail(driver_path(ctx, certificate, path), CERTIFICATE_MAX, &own, nullptr) != ERR_OK)
		return ERR_OK;
	if (file_read_tail(shared_path(ctx, AUTH_REVOKED_FILE, path), AUTH_REVOKED_MAX, &revoked, nullptr) != ERR_OK)
		return ERR_OK;
	add_blocks(revoked.data, "X509 CRL", &lists);
	if (lists.len == 0)
		return ERR_OK;
	*ret_is_complete = has_all_cas(&revoked, own.data);
	if (name == nullptr)
		return ERR_OK;
	return file_update(driver_path(ctx, name, path), lists.data, ret_changed, e);
}

/* False if the peer has no file. */
static bool read_issuers(const struct driver_ctx *ctx, const char *address, char path[SHARED_SIZE], struct buf *ret)
{
	char name[sizeof AUTH_UPSTREAM_FILE + DBD_HOST_SIZE];

	snprintf(name, sizeof name, AUTH_UPSTREAM_FILE, address);
	return file_read_tail(shared_path(ctx, name, path), BUNDLE_MAX, ret, nullptr) == ERR_OK && ret->len > 0;
}

static bool begins_with(const struct buf *text, const char *prefix)
{
	return strncmp(text->data, prefix, strlen(prefix)) == 0;
}

/* Only in `required` is it certain that the peer has a certificate. */
void auth_find_upstream(const struct driver_ctx *ctx, const char *address, const char *certificate, struct auth_upstream *ret)
{
	char path[SHARED_SIZE];
	AUTO(buf_done) struct buf issuers = {};

	*ret = (struct auth_upstream){};
	if (auth_mode(ctx) != AUTH_REQUIRED)
		return;
	if (!read_issuers(ctx, address, path, &issuers)) {
		driver_path(ctx, certificate, ret->ca);
		ret->is_cluster_ca = ret->names_address = true;
	} else if (!begins_with(&issuers, AUTH_UNVERIFIED)) {
		STR_COPY(ret->ca, path);
		ret->names_address = begins_with(&issuers, AUTH_NAMES_ADDRESS);
	}
}

void auth_read_shared(const struct driver_ctx *ctx, const char *name, struct buf *ret)
{
	char path[SHARED_SIZE];

	buf_clear(ret);
	if (file_read_tail(shared_path(ctx, name, path), BUNDLE_MAX, ret, nullptr) != ERR_OK)
		buf_clear(ret);
	buf_puts(ret, "");
}

/* The reader waits for the last line. */
bool auth_post(const struct driver_ctx *ctx, const char *name, const char *text)
{
	AUTO(buf_done) struct buf old = {}, new = {};
	char path[SHARED_SIZE];

	buf_printf(&new, "%s" AUTH_MAILBOX_END, text);
	auth_read_shared(ctx, name, &old);
	if (strcmp(old.data, new.data) == 0)
		return true;

	AUTO(close_local) int fd = open(shared_path(ctx, name, path), O_WRONLY | O_TRUNC | O_CLOEXEC);
	return fd >= 0 && write(fd, new.data, new.len) == (ssize_t)new.len;
}

void auth_publish(const struct driver_ctx *ctx, const char *pem, const char *ca_path)
{
	AUTO(buf_done) struct buf certificates = {}, cas = {};

	add_blocks(pem, "CERTIFICATE", &certificates);
	if (certificates.len == 0)
		return;
	if (ca_path[0] != '\0' && file_read_tail(ca_path, BUNDLE_MAX, &cas, nullptr) == ERR_OK)
		add_blocks(cas.data, "CERTIFICATE", &certificates);
	(void)auth_post(ctx, AUTH_SERVED_FILE, certificates.data); /* the next check does it again */
}

static void report_unverified(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	for (unsigned i = 0; i < ctx->peers.count; i++) {
		char path[SHARED_SIZE];
		AUTO(buf_done) struct buf issuers = {};

		if (read_issuers(ctx, ctx->peers.address[i], path, &issuers) && begins_with(&issuers, AUTH_UNVERIFIED))
			findings_set(&ret->findings, HEALTH_UNAUTHENTICATED, "the server at %s is not verified, because %.200s",
			             ctx->peers.address[i], issuers.data + strlen(AUTH_UNVERIFIED));
	}
}

static int check_next(struct driver_ctx *ctx, enum replication_auth next, struct err *e)
{
	char path[SHARED_SIZE];

	if (!replication_auth_is_possible(ctx->cfg, ctx->inst->engine) || !file_exists(shared_path(ctx, CERTIFICATE, path)))
		return err_set(e, ERR_NOTFOUND, "this node has no certificate for its database servers");
	return ctx->driver->check_auth(ctx, next, e);
}

void auth_report(struct driver_ctx *ctx, struct dbd_report *ret)
{
	static struct {
		enum replication_auth next;
		pid_t pid;
		int64_t due_ms;
		struct err why;
	} last;
	enum replication_auth mode = auth_mode(ctx), next = mode == AUTH_PREFERRED ? AUTH_REQUIRED : AUTH_PREFERRED;

	if (mode == AUTH_REQUIRED)
		report_unverified(ctx, ret);
	if (mode == AUTH_REQUIRED || mode == AUTH_UNKNOWN)
		return;
	if (last.next != next || last.pid != ctx->server_pid || clock_now_ms() >= last.due_ms) {
		last = (typeof(last)){next, ctx->server_pid, clock_now_ms() + CHECK_EVERY_MS, ERR_INIT};
		(void)check_next(ctx, next, &last.why);
	}
	if (last.why.code == ERR_OK)
		ret->auth_next = (uint8_t)next;
	else
		findings_set(&ret->findings, HEALTH_UNAUTHENTICATED, REPLICATION_AUTH_POLICY " cannot become required: %.250s",
		             last.why.text);
}

static bool has_arrived(const struct driver_ctx *ctx)
{
	char path[SHARED_SIZE];
	enum replication_auth mode = auth_mode(ctx);

	return mode == AUTH_OFF || (mode != AUTH_UNKNOWN && file_exists(shared_path(ctx, CERTIFICATE, path)));
}

void auth_wait(const struct driver_ctx *ctx)
{
	int64_t until_ms = clock_now_ms() + WAIT_MS;
	char path[DRIVER_PATH_SIZE];

	/* An instance that has run before has had its chance to learn both. */
	if (!replication_auth_is_possible(ctx->cfg, ctx->inst->engine) || !file_exists(driver_path(ctx, "unused", path)))
		return;
	while (!has_arrived(ctx) && clock_now_ms() < until_ms)
		usleep(POLL_MS * 1000);
}
