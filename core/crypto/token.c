#include "core/crypto/token.h"

#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/crypto/base64.h"
#include "core/crypto/digest.h"
#include "core/os/uuid.h"

#include <arpa/inet.h>
#include <jansson.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX  "mha1."
#define VERSION 1

/* Converts between base64 and base64url, in either direction. */
static void swap_alphabet(char *text)
{
	static const char digits[] = "+/-_", others[] = "-_+/";

	for (; (text = strpbrk(text, digits)) != NULL; text++)
		*text = others[strchr(digits, *text) - digits];
}

char *token_base64_encode(const void *data, size_t len)
{
	char *text = base64_encode(data, len, mem_alloc(BASE64_SIZE(len)));

	text[strcspn(text, "=")] = '\0';
	swap_alphabet(text);
	return text;
}

char *token_base64_decode(const char *text, size_t len, size_t *ret_len)
{
	size_t padded_len = (len + 3) / 4 * 4, size;
	char *padded, *bytes;

	if (memchr(text, '=', len) != NULL)
		return NULL;
	padded = memset(mem_alloc(padded_len + 1), '=', padded_len);
	swap_alphabet(memcpy(padded, text, len));
	bytes = base64_decode(padded, padded_len, &size);
	mem_free_secret(padded);
	if (bytes == NULL || bytes[size] != '\0') { /* one text for one value: the unused bits must be 0 */
		free(bytes);
		return NULL;
	}
	*ret_len = size;
	return bytes;
}

char *token_format(const struct token *t)
{
	json_t *addresses = json_array(), *o;
	char *json, *body;
	struct buf b = {0};
	unsigned i;

	for (i = 0; i < t->address_count; i++)
		json_array_append_new(addresses, json_string(t->addresses[i]));
	o = json_pack("{s:i,s:s,s:s,s:s,s:s,s:o,s:s,s:s,s:s,s:s}", "v", VERSION, "cluster", t->cluster, "uuid", t->uuid, "mode",
	              tls_mode_names[t->mode], "ca", t->ca, "addresses", addresses, "node", t->node, "role",
	              node_role_names[t->role], "id", t->id, "secret", t->secret);
	json = json_dumps(o, JSON_COMPACT | JSON_PRESERVE_ORDER);
	json_decref(o);
	body = token_base64_encode(json, strlen(json));
	mem_free_secret(json);
	buf_puts(&b, PREFIX);
	buf_puts(&b, body);
	mem_free_secret(body);
	return b.data;
}

void token_hash(const char *secret, bool is_named, char ret[65])
{
	char text[80];

	snprintf(text, sizeof text, "%s%.64s", is_named ? "" : "unnamed:", secret);
	digest_hex(text, ret);
	explicit_bzero(text, sizeof text);
}

static bool is_hex(const char *s, size_t min, size_t max)
{
	size_t len = strspn(s, "0123456789abcdef");

	return s[len] == '\0' && len >= min && len <= max;
}

/* "10.77.0.11:7400" or "[fd00::11]:7400": it becomes part of a URL. */
static bool is_address(const char *s)
{
	char host[64];
	unsigned char ip[16];
	const char *colon = strrchr(s, ':');
	size_t len = colon != NULL ? (size_t)(colon - s) : 0;
	uint64_t port;

	if (len < 2 || len >= sizeof host || str_to_u64(colon + 1, "port", 1, UINT16_MAX, &port, NULL) != ERR_OK)
		return false;
	memcpy(host, s, len);
	host[len] = '\0';
	if (host[0] != '[')
		return inet_pton(AF_INET, host, ip) == 1;
	if (host[len - 1] != ']')
		return false;
	host[len - 1] = '\0';
	return inet_pton(AF_INET6, host + 1, ip) == 1;
}

static int take_text(const json_t *o, const char *key, char *dst, size_t size, struct err *e)
{
	if (object_copy(o, key, dst, size, NULL) != ERR_OK)
		return err_set(e, ERR_INVAL, "invalid join token: missing or invalid \"%s\"", key);
	return ERR_OK;
}

static int take_addresses(const json_t *o, struct token *t, struct err *e)
{
	const json_t *list = json_object_get(o, "addresses");
	size_t i, count = json_array_size(list);

	if (count < 1 || count > TOKEN_ADDRESSES_MAX)
		return err_set(e, ERR_INVAL, "invalid join token: it must contain 1 to %d addresses", TOKEN_ADDRESSES_MAX);
	for (i = 0; i < count; i++) {
		const char *s = json_string_value(json_array_get(list, i));

		if (s == NULL || !str_copy(t->addresses[i], sizeof t->addresses[i], s) || !is_address(s))
			return err_set(e, ERR_INVAL, "invalid join token: an address is not ADDRESS:PORT");
	}
	t->address_count = (unsigned)count;
	return ERR_OK;
}

static int check_fields(const struct token *t, const char *mode, const char *role, struct err *e)
{
	const char *wrong = NULL;

	if (!str_is_name(t->cluster))
		wrong = "cluster";
	else if (!uuid_is_canonical(t->uuid))
		wrong = "uuid";
	else if (choice_find(tls_mode_names, mode) < 0)
		wrong = "mode";
	/* Without the fingerprint anybody could pretend to be the cluster: only a cluster with no CA of its own has none. */
	else if (t->mode == TLS_MANAGED ? !is_hex(t->ca, 64, 64) : t->ca[0] != '\0')
		wrong = "ca";
	else if (t->node[0] != '\0' && !str_is_name(t->node))
		wrong = "node";
	else if (choice_find(node_role_names, role) < 0)
		wrong = "role";
	else if (!is_hex(t->id, 1, 32))
		wrong = "id";
	else if (!is_hex(t->secret, 64, 64))
		wrong = "secret";
	return wrong == NULL ? ERR_OK : err_set(e, ERR_INVAL, "invalid join token: malformed \"%s\"", wrong);
}

static void wipe(struct token *t)
{
	explicit_bzero(t, sizeof *t);
}

static int read_object(const json_t *o, struct token *ret, struct err *e)
{
	AUTO(wipe) struct token t = {};
	char mode[24], role[12];

	if (!json_is_object(o))
		return err_set(e, ERR_INVAL, "the join token is damaged: copy the complete token again");
	if (json_integer_value(json_object_get(o, "v")) != VERSION)
		return err_set(e, ERR_INVAL, "unsupported join token version: install the same release as the cluster");
	TRY(take_text(o, "cluster", t.cluster, sizeof t.cluster, e));
	TRY(take_text(o, "uuid", t.uuid, sizeof t.uuid, e));
	TRY(take_text(o, "mode", mode, sizeof mode, e));
	TRY(take_text(o, "ca", t.ca, sizeof t.ca, e));
	TRY(take_text(o, "node", t.node, sizeof t.node, e));
	TRY(take_text(o, "role", role, sizeof role, e));
	TRY(take_text(o, "id", t.id, sizeof t.id, e));
	TRY(take_text(o, "secret", t.secret, sizeof t.secret, e));
	TRY(take_addresses(o, &t, e));
	t.mode = (enum tls_mode)choice_find(tls_mode_names, mode);
	t.role = node_role_of(role);
	TRY(check_fields(&t, mode, role, e));
	*ret = t;
	return ERR_OK;
}

int token_parse(const char *text, struct token *ret, struct err *e)
{
	static const char blanks[] = " \t\r\n";
	size_t len, json_len = 0;
	char *json;
	json_t *o;
	int rc;

	text += strspn(text, blanks);
	len = strlen(text);
	while (len > 0 && strchr(blanks, text[len - 1]) != NULL)
		len--;
	if (len > TOKEN_TEXT_MAX)
		return err_set(e, ERR_INVAL, "invalid join token: longer than %d characters", TOKEN_TEXT_MAX);
	if (strncmp(text, PREFIX, strlen(PREFIX)) != 0)
		return err_set(e, ERR_INVAL,
		               "invalid join token: it must begin with \"" PREFIX "\" (`mha-shell node add` prints one)");
	json = token_base64_decode(text + strlen(PREFIX), len - strlen(PREFIX), &json_len);
	if (json == NULL)
		return err_set(e, ERR_INVAL, "the join token is damaged: copy the complete token again");
	o = json_loadb(json, json_len, JSON_REJECT_DUPLICATES, NULL);
	rc = read_object(o, ret, e);
	explicit_bzero(json, json_len);
	free(json);
	json_decref(o);
	return rc;
}
