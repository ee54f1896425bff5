/* Encryption of the port: libwebsockets' two contexts take their certificates from core/crypto/tls.h, connection by connection,
 * so they stay current. A node without a certificate serves its unix socket only, and looks for one all the time. */
#include "core/link/link_internal.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/os/resolve.h"

#include <stdio.h>
#include <string.h>

#define LOOK_MS 100 /* soon: who was just told that the cluster is made may be asked at once */

static struct conn *find_conn(struct link_hub *l, int fd)
{
	struct conn *c;

	for (c = l->conns; c != NULL; c = c->next)
		if (c->wsi != NULL && lws_get_socket_fd(c->wsi) == fd)
			return c;
	return NULL;
}

/* libwebsockets keeps the reasons of failed handshakes to itself; OpenSSL tells them here. */
static void on_info(const SSL *ssl, int where, int value)
{
	struct link_hub *l = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
	long verified = SSL_get_verify_result(ssl);
	struct conn *c;

	if ((where & SSL_CB_HANDSHAKE_DONE) != 0) {
		c = find_conn(l, SSL_get_fd(ssl));
		if (c != NULL)
			c->is_shaken = true;
		return;
	}
	if ((where & SSL_CB_ALERT) == 0 || (value & 0xff) == SSL_AD_CLOSE_NOTIFY)
		return;
	if ((where & SSL_CB_READ) != 0)
		snprintf(l->alert, sizeof l->alert, "the peer rejected this node's certificate or TLS settings (%s)%s",
		         SSL_alert_desc_string_long(value), tls_alert_hint(value & 0xff));
	else
		snprintf(l->alert, sizeof l->alert, "the TLS handshake failed: %s",
		         verified != X509_V_OK ? tls_verify_text(verified) : SSL_alert_desc_string_long(value));
}

int link_tls_server_context(struct link_hub *l, SSL_CTX *ctx)
{
	struct err e = ERR_INIT;

	if (tls_setup_server(l->tls, ctx, TLS_CLIENTS_OPTIONAL, &e) != ERR_OK) {
		log_error("link", "TLS: %s", e.text);
		return -1;
	}
	SSL_CTX_set_app_data(ctx, l);
	SSL_CTX_set_info_callback(ctx, on_info);
	return 0;
}

static int make_contexts(struct link_hub *l, struct err *e)
{
	if (l->client_ctx == NULL)
		l->client_ctx = SSL_CTX_new(TLS_client_method());
	if (l->client_ctx == NULL)
		return err_set(e, ERR_NOMEM, "out of memory for an OpenSSL context");
	TRY(tls_setup_client(l->tls, l->client_ctx, e));
	SSL_CTX_set_app_data(l->client_ctx, l);
	SSL_CTX_set_info_callback(l->client_ctx, on_info);
	return link_make_vhost(l, &l->secure, e);
}

static int open_credentials(struct link_hub *l, struct err *e)
{
	int rc = tls_open(l->config, &l->tls, e);

	if (rc == ERR_OK) {
		l->tls_number = tls_refresh(l->tls);
	} else if (rc == ERR_NOTFOUND && strcmp(l->problem, e->text) != 0) {
		str_copy(l->problem, sizeof l->problem, e->text);
		log_warn("link", "port %u stays closed: %s", l->config->ports.peer, e->text);
	}
	return rc;
}

/* Until it is open: with the credentials, listen and dial. */
int link_open(struct link_hub *l, struct err *e)
{
	if (!l->is_tls_off && l->tls == NULL)
		TRY(open_credentials(l, e));
	if (!l->is_tls_off && l->secure == NULL)
		TRY(make_contexts(l, e));
	TRY(link_listen(l, e));
	if (l->problem[0] != '\0')
		log_info("link", "port %u is open: a certificate is now available", l->config->ports.peer);
	l->is_open = true;
	return ERR_OK;
}

static void look_for_credentials(struct link_hub *l)
{
	struct err e = ERR_INIT;
	int rc = link_open(l, &e);

	if (rc == ERR_OK || rc == ERR_NOTFOUND || strcmp(l->problem, e.text) == 0)
		return;
	str_copy(l->problem, sizeof l->problem, e.text);
	log_error("link", "port %u stays closed: %s", l->config->ports.peer, e.text);
}

/* Credentials have been taken over: whoever has been revoked meanwhile is put out. */
static void check_everybody(struct link_hub *l)
{
	struct conn *c;

	for (c = l->conns; c != NULL && !l->is_stopping; c = c->next) {
		SSL *ssl = c->wsi != NULL ? lws_get_ssl(c->wsi) : NULL;
		bool is_revoked;

		if (c->credential.serial[0] == '\0' || c->is_dropped)
			continue;
		c->is_asked = false; /* its next request is identified again */
		is_revoked = tls_is_revoked(l->tls, c->credential.serial) || (ssl != NULL && !tls_is_pinned(l->tls, ssl));
		/* A running request gets its response: it may be the one that has revoked the certificate. */
		if (!is_revoked || link_http_is_busy(l, c->wsi))
			continue;
		refusal_note(l, c->from, "its certificate was revoked");
		conn_drop(c, "its certificate was revoked");
	}
}

void link_revocations_changed(struct link_hub *l, const char *unsaved)
{
	if (l->tls == NULL)
		return;
	if (unsaved != NULL)
		tls_add_revoked(l->tls, unsaved);
	tls_refresh_soon(l->tls);
	l->tls_number = tls_refresh(l->tls);
	check_everybody(l);
}

bool link_is_revoked(const struct link_hub *l, const char *serial)
{
	return l->tls != NULL && tls_is_revoked(l->tls, serial);
}

void link_tls_tick(struct link_hub *l, int64_t now)
{
	unsigned number;

	if (!l->is_open) {
		if (now - l->looked_ms >= LOOK_MS) {
			l->looked_ms = now;
			look_for_credentials(l);
		}
		return;
	}
	number = l->tls != NULL ? tls_refresh(l->tls) : 0;
	if (number == l->tls_number)
		return;
	l->tls_number = number;
	check_everybody(l);
}

void link_tls_failed(struct conn *c)
{
	struct link_hub *l = c->hub;

	if (l->alert[0] != '\0')
		refusal_note(l, c->from, l->alert);
	else if (!c->is_dialled)
		refusal_note(l, c->from, "the connection closed during the TLS handshake");
	l->alert[0] = '\0';
	if (c->is_dialled && c->is_met && c->peer != NULL)
		c->peer->next_dial_ms = clock_now_ms() + LINK_REDIAL_REFUSED_MS;
}

static enum tls_membership membership_of(const struct config_node *node)
{
	if (node == NULL)
		return TLS_UNLISTED;
	return node->is_removed ? TLS_REMOVED : TLS_MEMBER;
}

static enum http_who role_of(struct link_hub *l, const struct pki_subject *s, enum tls_membership membership)
{
	if (s->kind == PKI_ADMIN)
		return HTTP_ADMIN;
	/* Load balancers and monitors use other certificates of the operator's CA. */
	if (membership == TLS_UNLISTED && s->uuid[0] == '\0')
		return HTTP_NODE;
	return tls_admit(l->tls, s, membership, false, NULL) == ERR_OK ? HTTP_NODE : HTTP_NOBODY;
}

int link_tls_peer(struct conn *c, const char *expected, struct err *e)
{
	struct pki_info info = {0};
	SSL *ssl = c->wsi != NULL ? lws_get_ssl(c->wsi) : NULL;
	const struct config_node *node;
	bool is_at_home;

	if (ssl == NULL)
		return err_set(e, ERR_REFUSED, "the connection is not encrypted");
	TRY(tls_peer(c->hub->tls, ssl, expected, &info, e));
	/* A host that was restored from a snapshot asks for a new certificate over its peer link, and gets nothing else. */
	node = config_find_node(c->hub->config, info.subject.name);
	is_at_home = node != NULL && resolve_is_same(node->address, c->from);
	c->is_node = tls_admit(c->hub->tls, &info.subject, membership_of(node), is_at_home, e) == ERR_OK;
	c->is_removed = info.subject.kind == PKI_NODE && membership_of(node) == TLS_REMOVED;
	c->who = role_of(c->hub, &info.subject, membership_of(node));
	if (!c->is_node && !c->is_removed && (expected != NULL || c->who == HTTP_NOBODY))
		return ERR_REFUSED;
	str_copy(c->why, sizeof c->why, c->is_node ? "" : e->text);
	str_copy(c->name, sizeof c->name, info.subject.name);
	str_copy(c->credential.serial, sizeof c->credential.serial, info.serial);
	str_copy(c->credential.fingerprint, sizeof c->credential.fingerprint, info.fingerprint);
	c->credential.not_after_s = info.not_after_s;
	return ERR_OK;
}
