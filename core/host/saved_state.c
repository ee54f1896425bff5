#include "core/host/saved_state.h"

#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/host/member.h"
#include "core/link/codec.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

static bool is_set_saved = true;
static bool is_set_lost;          /* the file is damaged, and stays so until a current set is known */
static json_t *unsaved_failsafes; /* by group */

static void voters_path(char *buf, size_t size)
{
	snprintf(buf, size, "%s/store/voters", this_node->config->state_dir);
}

void saved_voters_load(void)
{
	char path[512], line[1024] = "", names[900];
	struct voter_set v = {0};

	voters_path(path, sizeof path);
	AUTO(fclose_local) FILE *f = fopen(path, "re");

	if (f == NULL && errno == ENOENT)
		return;
	is_set_lost = f == NULL || fgets(line, sizeof line, f) == NULL || strchr(line, '\n') == NULL ||
	              sscanf(line, "%" SCNu64 " %899s", &v.number, names) != 2 ||
	              !codec_set_parse(this_node->config, names, &v.members);
	is_set_saved = !is_set_lost;
	if (is_set_lost)
		log_error("membership",
		          "%s is unreadable or damaged -> this node grants no leases until it has the leader's voter set",
		          path);
	else
		agent_set_voters(host_agent(), &v);
}

/* Any node may tell of an older set than this one has voted under. A controller has read its set from the store. */
static bool has_current_set(void)
{
	int controller = heartbeats_controller();

	if (node_is_controller())
		return true;
	return controller != NODE_NONE &&
	       heartbeats_of(controller)->heartbeat.voters.number <= agent_voters(host_agent())->number;
}

void saved_voters_save(void)
{
	const struct voter_set *v = agent_voters(host_agent());
	char names[900], line[960], path[512];
	struct err e = ERR_INIT;
	bool was_saved = is_set_saved || is_set_lost;

	if (is_set_lost && !has_current_set())
		return;
	is_set_lost = false;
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
	enum failsafe f = FAILSAFE_COUNT;
	char path[512], line[32] = "";
	AUTO(fclose_local) FILE *file = fopen(failsafe_path(group, path, sizeof path), "re");

	if (file == NULL && errno == ENOENT)
		return FAILSAFE_DEFAULT;
	if (file != NULL && fgets(line, sizeof line, file) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		f = failsafe_parse(line);
	}
	if (f != FAILSAFE_COUNT)
		return f;
	log_error("node", "%s is unreadable or damaged -> failsafe is off until the leader sends the setting", path);
	return FAILSAFE_OFF;
}

void saved_failsafe_save(const char *group, enum failsafe f)
{
	char path[512], line[32];
	struct err e = ERR_INIT;

	if (unsaved_failsafes == NULL)
		unsaved_failsafes = json_object();
	snprintf(line, sizeof line, "%s\n", failsafe_name(f));
	if (save_file(failsafe_path(group, path, sizeof path), line, strlen(line), 0640, &e) == ERR_OK) {
		json_object_del(unsaved_failsafes, group);
		return;
	}
	if (json_object_get(unsaved_failsafes, group) == NULL)
		log_error("node", "could not save the failsafe setting: %s -> retrying", e.text);
	json_object_set_new(unsaved_failsafes, group, json_integer(f));
}

void saved_state_retry(void)
{
	void *first = json_object_iter(unsaved_failsafes);

	if (!is_set_saved)
		saved_voters_save();
	if (first != NULL)
		saved_failsafe_save(json_object_iter_key(first),
		                    (enum failsafe)json_integer_value(json_object_iter_value(first)));
}
