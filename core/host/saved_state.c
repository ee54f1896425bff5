#include "core/host/saved_state.h"

#include "core/base/log.h"
#include "core/base/save.h"
#include "core/host/member.h"
#include "core/link/codec.h"
#include "core/node/node.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static bool is_set_saved = true;

static void voters_path(char *buf, size_t size)
{
	snprintf(buf, size, "%s/store/voters", this_node->config->state_dir);
}

void saved_voters_load(void)
{
	char path[512], line[1024] = "", names[900];
	struct voter_set v = {0};
	FILE *f;

	voters_path(path, sizeof path);
	f = fopen(path, "re");
	if (f == NULL)
		return;
	if (fgets(line, sizeof line, f) != NULL && sscanf(line, "%" SCNu64 " %899s", &v.number, names) == 2) {
		if (codec_set_parse(this_node->config, names, &v.members))
			agent_set_voters(host_agent(), &v);
	}
	(void)fclose(f);
}

void saved_voters_save(void)
{
	const struct voter_set *v = agent_voters(host_agent());
	char names[900], line[960], path[512];
	struct err e = ERR_INIT;
	bool was_saved = is_set_saved;

	voters_path(path, sizeof path);
	snprintf(line, sizeof line, "%" PRIu64 " %s\n", v->number,
	         codec_set_format(this_node->config, v->members, names, sizeof names));
	is_set_saved = v->number == 0 || save_file(path, line, strlen(line), 0640, &e) == ERR_OK;
	if (was_saved && !is_set_saved)
		log_error("membership",
		          "could not save voter set %" PRIu64 ": %s -> this node grants no leases until it is saved", v->number,
		          e.text);
}

bool saved_voters_are_current(void)
{
	return is_set_saved;
}

static char *failsafe_path(const char *group, char *buf, size_t size)
{
	snprintf(buf, size, "%s/store/failsafe-%s", this_node->config->state_dir, group);
	return buf;
}

enum failsafe saved_failsafe_load(const char *group)
{
	enum failsafe f = FAILSAFE_DEFAULT;
	char path[512], line[32] = "";
	FILE *file = fopen(failsafe_path(group, path, sizeof path), "re");

	if (file == NULL)
		return f;
	if (fgets(line, sizeof line, file) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		f = failsafe_parse(line);
	}
	(void)fclose(file);
	return f == FAILSAFE_COUNT ? FAILSAFE_OFF : f;
}

void saved_failsafe_save(const char *group, enum failsafe f)
{
	char path[512], line[32];
	struct err e = ERR_INIT;

	snprintf(line, sizeof line, "%s\n", failsafe_name(f));
	if (save_file(failsafe_path(group, path, sizeof path), line, strlen(line), 0640, &e) != ERR_OK)
		log_error("node", "could not save the failsafe setting: %s; it will be stale after a restart without the store",
		          e.text);
}
