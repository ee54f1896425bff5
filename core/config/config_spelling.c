#include "core/config/config_spelling.h"

#include "core/base/str.h"
#include "core/config/name.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static void replace(char **field, const char *value)
{
	free(*field);
	*field = mem_strdup(value);
}

/* The member list holds only names. */
static void respell_domain(char **domain)
{
	char name[NAME_BYTES];

	if (*domain != NULL && (*domain)[0] != '\0')
		replace(domain, name_from_text(*domain, name));
}

static void respell_server(struct config_instance *inst)
{
	const char *engine = engine_spell(inst->engine);

	if (engine != NULL)
		replace(&inst->engine, engine);
	name_fold(inst->group);
	name_fold(inst->durability);
	name_fold(inst->on_failure);
	name_fold(inst->replication_tls);
	name_fold_host(inst->clone.from);
	inst->is_quorum = inst->durability != NULL && strcmp(inst->durability, "quorum") == 0;
	if (inst->is_quorum)
		replace(&inst->durability, "sync");
}

/* "Group: Main" becomes "group:main". */
static void respell_owner(char *owner)
{
	char *name = strchr(owner, ':');

	name_fold(owner);
	while (name != NULL && name[1] == ' ')
		memmove(name + 1, name + 2, strlen(name + 1));
}

void config_respell(struct config *c)
{
	char *const words[] = {c->cluster, c->profile, c->api.health, c->log.level, c->log.format};

	for (size_t i = 0; i < countof(words); i++)
		name_fold(words[i]);
	name_fold_host(c->node);
	respell_domain(&c->failure_domain);
	for (unsigned i = 0; i < c->nodes_count; i++) {
		name_fold_host(c->nodes[i].name);
		respell_domain(&c->nodes[i].failure_domain);
	}
	for (unsigned i = 0; i < c->fence.nodes_count; i++)
		name_fold_host(c->fence.nodes[i].node);
	for (unsigned i = 0; i < c->vips_count; i++)
		respell_owner(c->vips[i].owner);
	for (unsigned i = 0; i < c->instances_count; i++)
		respell_server(&c->instances[i]);
	for (unsigned i = 0; i < c->engines_count; i++)
		respell_server(&c->engines[i]);
}

#define CHARACTER_SETTING "*([ \t])?(loose[-_])@(character[-_]set|collation)[-_]server[= \t]*"

bool character_set_is_configured(const struct config_instance *inst)
{
	for (unsigned i = 0; i < inst->settings_count; i++)
		if (fnmatch(CHARACTER_SETTING, inst->settings[i], FNM_EXTMATCH | FNM_CASEFOLD) == 0)
			return true;
	return false;
}

/* A collation's name begins with its character set, except for MariaDB's uca1400_*, which fit every Unicode one. */
const char *character_set_of(const char *collation, char ret[CHARACTER_SET_SIZE])
{
	if (strncasecmp(collation, "uca", strlen("uca")) == 0)
		str_copy(ret, CHARACTER_SET_SIZE, "utf8mb4");
	else
		snprintf(ret, CHARACTER_SET_SIZE, "%.*s", (int)strcspn(collation, "_"), collation);
	return ret;
}
