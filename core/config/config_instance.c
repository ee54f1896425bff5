#include "core/base/try.h"
#include "core/config/compatibility.h"
#include "core/config/config.h"
#include "core/config/replication_auth.h"

#include <string.h>

#define SLOT_TTL_S      (3 * 86400)
#define STOP_LIMIT_S    60
#define COMMAND_LIMIT_S (23 * 3600) /* just below the time that a driver has for the whole of it */
#define SLOT_NAME_MAX   63
#define DIR_MAX_BYTES   384

void config_settle_instance(struct config_instance *inst)
{
	if (inst->slot_ttl_s == 0)
		inst->slot_ttl_s = SLOT_TTL_S;
	if (inst->stop_limit_s == 0)
		inst->stop_limit_s = STOP_LIMIT_S;
	if (inst->bootstrap.limit_s == 0)
		inst->bootstrap.limit_s = COMMAND_LIMIT_S;
	if (inst->clone.limit_s == 0)
		inst->clone.limit_s = COMMAND_LIMIT_S;
}

int64_t config_stop_ms(const struct config *c)
{
	uint32_t longest = 0;
	unsigned i;

	for (i = 0; i < c->instances_count; i++)
		if (c->instances[i].stop_limit_s > longest)
			longest = c->instances[i].stop_limit_s;
	for (i = 0; i < c->engines_count; i++)
		if (c->engines[i].stop_limit_s > longest)
			longest = c->engines[i].stop_limit_s;
	return (int64_t)longest * 1000;
}

bool config_needs_server_cert(const struct config_instance *inst)
{
	return engine_of(inst->engine)->verifies_primary && replication_auth_parse(inst->replication_tls) > AUTH_OFF;
}

static int check_slots(const struct config_instance *inst, struct err *e)
{
	unsigned i;

	for (i = 0; i < inst->slots_count; i++) {
		const char *name = inst->slots[i];
		size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");

		if (len == 0 || name[len] != '\0' || len > SLOT_NAME_MAX)
			return err_set(e, ERR_INVAL, "slots: \"%s\" is not a valid replication slot name: use a-z, 0-9 and _",
			               name);
		if (strncmp(name, "mha_", 4) == 0)
			return err_set(e, ERR_INVAL, "slots: \"%s\": the prefix mha_ is reserved", name);
	}
	return ERR_OK;
}

static int check_replication_tls(const struct config_instance *inst, struct err *e)
{
	const char *supported = engine_of(inst->engine)->replication_tls;

	if (str_is_one_of(inst->replication_tls, "auto|off"))
		return ERR_OK;
	if (!str_is_one_of(inst->replication_tls, "preferred|required"))
		return err_set(e, ERR_INVAL, "replication_tls must be off, preferred or required, or auto, not \"%.40s\"",
		               inst->replication_tls);
	if (supported != NULL && str_is_one_of(inst->replication_tls, supported))
		return ERR_OK;
	return err_set(e, ERR_INVAL, "replication_tls: %s is not supported with %.40s", inst->replication_tls, inst->engine);
}

static int check_set_aside_dir(const struct config_instance *inst, struct err *e)
{
	const char *dir = inst->set_aside_dir;
	size_t len = strlen(inst->data_dir);

	if (dir == NULL)
		return ERR_OK;
	if (dir[0] != '/' || strlen(dir) > DIR_MAX_BYTES)
		return err_set(e, ERR_INVAL, "set_aside_dir must be an absolute path of at most %d bytes", DIR_MAX_BYTES);
	while (len > 1 && inst->data_dir[len - 1] == '/')
		len--;
	if (strncmp(dir, inst->data_dir, len) == 0 && (dir[len] == '/' || dir[len] == '\0'))
		return err_set(e, ERR_INVAL, "set_aside_dir \"%s\" must be outside data_dir", dir);
	return ERR_OK;
}

int config_check_instance(const struct config_instance *inst, struct err *e)
{
	if (inst->bootstrap.limit_s > COMMAND_LIMIT_S || inst->clone.limit_s > COMMAND_LIMIT_S)
		return err_set(e, ERR_INVAL, "%s: limit_s must be at most %d",
		               inst->clone.limit_s > COMMAND_LIMIT_S ? "clone" : "bootstrap", COMMAND_LIMIT_S);
	if (inst->bootstrap.from != NULL)
		return err_set(e, ERR_INVAL,
		               "bootstrap: `from` is not valid under `bootstrap`: use `clone` to copy from another "
		               "node");
	TRY(check_replication_tls(inst, e));
	TRY(check_set_aside_dir(inst, e));
	for (unsigned i = 0; i < inst->environment_count; i++) {
		size_t len = strcspn(inst->environment[i], "= \t");

		if (len == 0 || inst->environment[i][len] != '=')
			return err_set(e, ERR_INVAL, "environment: entry %u must have the form NAME=VALUE", i + 1);
	}
	if (compatibility_of(inst) != NULL && compatibility_check(inst->engine, compatibility_of(inst), e) != ERR_OK)
		return err_wrap(e, "environment: " COMPATIBILITY_VARIABLE);
	return check_slots(inst, e);
}
