/* Which certificates are revoked: <state_dir>/tls/revoked, one serial a line, and a JSON list on the way from node to node.
 * What was revoked stays so. Two nodes that know of different ones both end up with all of them, whoever speaks first, and then
 * are silent: if one list replaced the other, two that cross on their way would go round for ever. */
#include "core/host/revoked.h"

#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/crypto/rotation.h"
#include "core/node/node.h"
#include "core/node/notes.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REVOKED_MAX 16384 /* serials: the link's frames and the readers of the file take 1 MiB */

static bool is_serial(const char *s)
{
	return s != NULL && s[0] != '\0' && strlen(s) < 48 && strspn(s, "0123456789abcdef") == strlen(s);
}

char *revoked_lines(const struct revoked *r)
{
	json_auto_t *list = json_loads(r->list, 0, NULL);
	struct buf b = {0};
	const json_t *o;
	size_t i;

	json_array_foreach(list, i, o) buf_printf(&b, "%s\n", json_string_value(o));
	return b.data != NULL ? b.data : mem_strdup("");
}

void revoked_save(struct revoked *r)
{
	AUTO(free_local) char *lines = revoked_lines(r);
	bool was_unsaved = r->is_unsaved;
	char dir[512], path[528];
	struct err e = ERR_INIT;

	snprintf(dir, sizeof dir, "%s/tls", this_node->config->state_dir);
	snprintf(path, sizeof path, "%s/revoked", dir);
	r->is_unsaved = !save_is_absent(dir) && save_file(path, lines, strlen(lines), 0640, &e) != ERR_OK;
	r->saves++;
	if (r->is_unsaved && !was_unsaved)
		log_error("trust", "could not save the revoked certificates: %s -> retrying", e.text);
}

/* Keeps only the newest mark of each node. False: `mark` is not newer. */
static bool merge_mark(json_t *known, const char *mark)
{
	for (size_t i = json_array_size(known); i > 0; i--) {
		uint32_t rotation = rotation_in(json_string_value(json_array_get(known, i - 1)), mark);

		if (rotation >= rotation_in(mark, mark))
			return false;
		if (rotation > 0)
			json_array_remove(known, i - 1);
	}
	return json_array_size(known) < REVOKED_MAX + CONFIG_NODES_MAX && json_array_append_new(known, json_string(mark)) == 0;
}

/* Appends to `known` what only `heard` has, as far as there is room. False: nothing. */
static bool merge(json_t *known, const json_t *heard, bool *ret_is_full)
{
	bool is_new = false;
	size_t i;
	json_t *o;
	json_auto_t *set = json_object();

	json_array_foreach(known, i, o) json_object_set_new(set, json_string_value(o), json_null());
	json_array_foreach(heard, i, o)
	{
		if (json_object_get(set, json_string_value(o)) != NULL)
			continue;
		if (strlen(json_string_value(o)) == ROTATION_MARK_SIZE - 1) {
			is_new |= merge_mark(known, json_string_value(o));
			continue;
		}
		*ret_is_full = json_array_size(known) >= REVOKED_MAX;
		if (*ret_is_full)
			continue;
		is_new = true;
		json_object_set_new(set, json_string_value(o), json_null());
		json_array_append(known, o);
	}
	return is_new;
}

static void say_full(struct revoked *r)
{
	static const char text[] = "too many revoked certificates: the latest revocations are not enforced";

	if (r->is_full)
		return;
	log_error("trust", "%s", text);
	notes_say(text, true);
	r->is_full = true;
}

bool revoked_take(struct revoked *r, const json_t *heard)
{
	const json_t *o;
	bool is_new, is_full = false;
	size_t i;

	if (!json_is_array(heard))
		return false;
	json_array_foreach(heard, i, o) if (!is_serial(json_string_value(o))) return false;
	json_auto_t *known = r->list != NULL ? json_loads(r->list, 0, NULL) : json_array();

	is_new = merge(known, heard, &is_full);
	if (is_full)
		say_full(r);
	if (is_new) {
		free(r->list);
		r->list = json_dumps(known, JSON_COMPACT);
		revoked_save(r);
	}
	return is_new;
}

void revoked_load(struct revoked *r)
{
	char path[512], line[64];
	json_auto_t *list = json_array();
	bool is_damaged = false;

	snprintf(path, sizeof path, "%s/tls/revoked", this_node->config->state_dir);
	AUTO(fclose_local) FILE *f = fopen(path, "re");

	while (f != NULL && fgets(line, sizeof line, f) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		for (char *c = line; *c != '\0'; c++)
			*c = (char)tolower((unsigned char)*c);
		if (is_serial(line)) /* the peers would ignore a list with anything else */
			json_array_append_new(list, json_string(line));
		else if (line[0] != '\0')
			is_damaged = true;
	}
	if (is_damaged || (f != NULL && ferror(f)) || (f == NULL && !save_is_absent(path)))
		log_error("trust", "%s is unreadable or damaged: copy it from another node", path);
	r->list = json_dumps(list, JSON_COMPACT);
}
