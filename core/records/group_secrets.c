#include "core/records/group_secrets.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/secret.h"
#include "core/records/secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* May replace the member `name` of parent. */
typedef int convert_fn(const char *context, json_t *parent, const char *name, struct err *e);

static int encrypt_member(const char *context, json_t *parent, const char *name, struct err *e)
{
	const json_t *value = json_object_get(parent, name);
	AUTO(free_local) char *stored = nullptr;

	if (json_is_object(value) || (!json_is_array(value) && !secret_is_setting(name, strlen(name))))
		return ERR_OK;

	AUTO(mem_free_secret_local) char *plain = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

	TRY(secrets_encrypt(context, plain, &stored, e));
	json_object_set_new(parent, name, json_pack("{s:s}", CIPHER_MEMBER, stored));
	return ERR_OK;
}

static int decrypt_member(const char *context, json_t *parent, const char *name, struct err *e)
{
	const json_t *stored = json_object_get(parent, name);
	AUTO(mem_free_secret_local) char *plain = nullptr;

	if (!json_is_object(stored))
		return ERR_OK;
	TRY(secrets_decrypt(context, object_text(stored, CIPHER_MEMBER), &plain, e));
	if (json_object_set_new(parent, name, json_loads(plain, JSON_DECODE_ANY, NULL)) != 0)
		return err_set(e, ERR_INVAL, "the value of %s is damaged", name);
	return ERR_OK;
}

static int convert_part(const char *context, json_t *part, convert_fn *convert, struct err *e)
{
	json_t *settings = json_object_get(part, "settings");

	if (json_object_get(part, "hba") != NULL)
		TRY(convert(context, part, "hba", e));
	for (void *i = json_object_iter(settings); i != NULL; i = json_object_iter_next(settings, i))
		TRY(convert(context, settings, json_object_iter_key(i), e));
	return ERR_OK;
}

static int convert_all(const char *group, json_t *doc, convert_fn *convert, struct err *e)
{
	json_t *parts[] = {doc, json_object_get(doc, "primary"), json_object_get(doc, "replica")};
	json_t *nodes = json_object_get(doc, "nodes");
	char context[64];

	snprintf(context, sizeof context, "group %s", group);
	for (size_t i = 0; i < countof(parts); i++)
		TRY(convert_part(context, parts[i], convert, e));
	for (void *i = json_object_iter(nodes); i != NULL; i = json_object_iter_next(nodes, i))
		TRY(convert_part(context, json_object_iter_value(i), convert, e));
	return ERR_OK;
}

static void store_persisted(json_t *doc)
{
	if (json_object_get(doc, PERSISTED_PART) == nullptr)
		return;
	json_object_update_missing_new(doc, json_pack("{s:{}}", "nodes"));
	json_object_set(json_object_get(doc, "nodes"), PERSISTED_NODE, json_object_get(doc, PERSISTED_PART));
	json_object_del(doc, PERSISTED_PART);
}

static void load_persisted(json_t *doc)
{
	json_t *nodes = json_object_get(doc, "nodes");

	if (json_object_get(nodes, PERSISTED_NODE) == nullptr)
		return;
	json_object_set(doc, PERSISTED_PART, json_object_get(nodes, PERSISTED_NODE));
	json_object_del(nodes, PERSISTED_NODE);
	if (json_object_size(nodes) == 0)
		json_object_del(doc, "nodes");
}

int group_secrets_encrypt(const char *group, const json_t *doc, char **ret, struct err *e)
{
	json_auto_t *copy = json_deep_copy(doc);

	store_persisted(copy);
	if (secrets_are_encrypted())
		TRY(convert_all(group, copy, encrypt_member, e));
	*ret = json_dumps(copy, JSON_COMPACT);
	return ERR_OK;
}

int group_secrets_decrypt(const char *group, const char *stored, json_t **ret, struct err *e)
{
	json_auto_t *doc = json_loads(stored, 0, NULL);
	int rc = doc != NULL ? convert_all(group, doc, decrypt_member, e) : err_set(e, ERR_INVAL, "it is not valid JSON");

	if (rc != ERR_OK) {
		(void)err_wrap(e, "could not read the configuration of group %s", group);
		return rc;
	}
	load_persisted(doc);
	*ret = json_incref(doc);
	return ERR_OK;
}
