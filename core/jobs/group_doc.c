#include "core/jobs/group_doc.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/config_spelling.h"
#include "core/config/secret.h"
#include "core/jobs/topology.h"
#include "core/records/group_secrets.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define NAME_MAX_LEN  63
#define VALUE_MAX_LEN 2000
#define HBA_MAX_LEN   500

#define ISOLATION "default_transaction_isolation"

/* One part of a document; name is "" for what counts everywhere. */
struct part {
	char scope[48]; /* all, primary, replica, persisted, node:NAME */
	char title[48]; /* as people write it: "", "primary:", "NAME:" */
	const json_t *body;
};

/* Calls fn for each part there is; stops at the first that fails. */
typedef int part_fn(const struct part *p, void *arg, struct err *e);

static int each_part(const json_t *doc, part_fn *fn, void *arg, struct err *e)
{
	static const char *const roles[] = {"primary", "replica", PERSISTED_PART};
	struct part p = {.scope = "all", .body = doc};
	const char *node;
	json_t *body;

	TRY(fn(&p, arg, e));
	for (size_t i = 0; i < countof(roles); i++) {
		if ((p.body = json_object_get(doc, roles[i])) == NULL)
			continue;
		snprintf(p.scope, sizeof p.scope, "%s", roles[i]);
		snprintf(p.title, sizeof p.title, "%s:", roles[i]);
		TRY(fn(&p, arg, e));
	}
	json_object_foreach(json_object_get(doc, "nodes"), node, body) {
		p.body = body;
		snprintf(p.scope, sizeof p.scope, "node:%.32s", node);
		snprintf(p.title, sizeof p.title, "%.32s:", node);
		TRY(fn(&p, arg, e));
	}
	return ERR_OK;
}

/* --- the form --- */

static bool is_setting_name(const char *s)
{
	size_t i, len = strlen(s);

	if (len == 0 || len > NAME_MAX_LEN || (!isalpha((unsigned char)s[0]) && s[0] != '_'))
		return false;
	for (i = 0; i < len; i++)
		if (!isalnum((unsigned char)s[i]) && s[i] != '_' && s[i] != '.')
			return false;
	return s[len - 1] != '.';
}

/* One line of a configuration file, which ends where a control character is. */
static bool is_line(const char *s, size_t max)
{
	const char *p;

	for (p = s; *p != '\0'; p++)
		if (iscntrl((unsigned char)*p))
			return false;
	return (size_t)(p - s) <= max;
}

/* The servers ignore the case of parameter names. Returns the first member's name that matches, or NULL. Borrowed. */
static const char *find_name(const json_t *settings, const char *name)
{
	const char *key;
	json_t *v;

	json_object_foreach((json_t *)(uintptr_t)settings, key, v) if (strcasecmp(key, name) == 0) return key;
	return NULL;
}

static void to_lower(char *s)
{
	for (; *s != '\0'; s++)
		*s = (char)tolower((unsigned char)*s);
}

static void replace_dashes(char *name)
{
	while ((name = strchr(name, '-')) != NULL)
		*name = '_';
}

static int normalize_part(const struct part *p, void *arg, struct err *e)
{
	json_t *settings = json_object_get(p->body, "settings"), *v;
	json_auto_t *given = json_copy(settings);
	const char *key;
	int rc = ERR_OK;

	(void)arg;
	json_object_clear(settings);
	json_object_foreach(given, key, v)
	{
		AUTO(free_local) char *name = mem_strdup(key);

		replace_dashes(name);
		if (json_object_get(settings, name) != NULL)
			rc = err_set(e, ERR_INVAL, "%s%.64s is set twice: - and _ are the same in a name", p->title, name);
		json_object_set(settings, name, v);
	}
	return rc;
}

int group_doc_normalize(json_t *doc, struct err *e)
{
	return each_part(doc, normalize_part, NULL, e);
}

static int check_settings(const struct part *p, const json_t *settings, struct err *e)
{
	const char *name;
	json_t *v;

	if (!json_is_object(settings))
		return err_set(e, ERR_INVAL, "%ssettings must be an object of names and values: {\"work_mem\": \"64MB\"}",
		               p->title);
	json_object_foreach((json_t *)(uintptr_t)settings, name, v)
	{
		if (!is_setting_name(name))
			return err_set(e, ERR_INVAL, "%sinvalid parameter name \"%.64s\": use letters, digits, _ and .",
			               p->title, name);
		if (strcmp(find_name(settings, name), name) != 0)
			return err_set(e, ERR_INVAL, "%s%s is set twice: parameter names are case-insensitive", p->title, name);
		if (!json_is_string(v) && !json_is_number(v) && !json_is_boolean(v))
			return err_set(e, ERR_INVAL, "%s%s: the value must be a string, a number, true or false", p->title,
			               name);
		if (json_is_string(v) &&
		    (strlen(json_string_value(v)) != json_string_length(v) || !is_line(json_string_value(v), VALUE_MAX_LEN)))
			return err_set(e, ERR_INVAL, "%s%s: the value must be one line of at most %d characters", p->title,
			               name, VALUE_MAX_LEN);
	}
	return ERR_OK;
}

static int check_hba(const struct part *p, const json_t *hba, struct err *e)
{
	const json_t *line;
	size_t i;

	if (!json_is_array(hba))
		return err_set(e, ERR_INVAL, "%shba must be a list of strings: [\"host all all 10.0.0.0/8 scram-sha-256\"]",
		               p->title);
	json_array_foreach(hba, i, line)
	{
		const char *text = json_string_value(line);

		if (text == NULL || text[0] == '\0' || !is_line(text, HBA_MAX_LEN))
			return err_set(e, ERR_INVAL, "%shba, entry %zu: must be one line of at most %d characters", p->title,
			               i + 1, HBA_MAX_LEN);
		if (text[0] == '@' || strncasecmp(text, "include", 7) == 0)
			return err_set(e, ERR_INVAL, "%shba, entry %zu: other files cannot be included", p->title, i + 1);
	}
	return ERR_OK;
}

static int check_part(const struct part *p, void *arg, struct err *e)
{
	bool is_all = strcmp(p->scope, "all") == 0, is_role = !is_all && strncmp(p->scope, "node:", 5) != 0;
	const char *key;
	json_t *v;

	(void)arg;
	if (!json_is_object(p->body))
		return err_set(e, ERR_INVAL, "%s must be a JSON object", p->title[0] != '\0' ? p->title : "the document");
	json_object_foreach((json_t *)(uintptr_t)p->body, key, v) {
		if (strcmp(key, "settings") == 0)
			TRY(check_settings(p, v, e));
		else if (strcmp(key, "hba") == 0 && !is_role)
			TRY(check_hba(p, v, e));
		else if (!is_role && topology_is_key(key, !is_all))
			continue; /* looked at as a whole */
		else if (!is_all || !str_is_one_of(key, "primary|replica|persisted|nodes"))
			return err_set(e, ERR_INVAL, "%sunknown key \"%.40s\": valid keys are %s", p->title, key,
			               is_role  ? "settings"
			               : is_all ? "settings, hba, primary, replica, persisted, nodes, slots, max_lag"
			                        : "settings, hba, follow, delay");
	}
	return ERR_OK;
}

int group_doc_check(const json_t *doc, struct err *e)
{
	const json_t *nodes = json_object_get(doc, "nodes");
	size_t len = json_dumpb(doc, NULL, 0, JSON_COMPACT);
	const char *name;
	json_t *v;

	if (len > GROUP_DOC_MAX)
		return err_set(e, ERR_INVAL, "the document has %zu bytes; the maximum is %d", len, GROUP_DOC_MAX);
	if (nodes != NULL && !json_is_object(nodes))
		return err_set(e, ERR_INVAL, "nodes must be an object: {\"n1\": {\"settings\": ...}}");
	json_object_foreach((json_t *)(uintptr_t)nodes, name, v)
		if (!str_is_name(name))
			return err_set(e, ERR_INVAL, "nodes: invalid node name \"%.40s\"", name);
	TRY(each_part(doc, check_part, NULL, e));
	return topology_check(doc, e);
}

/* --- values --- */

static void add_value(struct buf *b, const json_t *v)
{
	if (json_is_string(v))
		buf_puts(b, json_string_value(v));
	else if (json_is_integer(v))
		buf_printf(b, "%" JSON_INTEGER_FORMAT, json_integer_value(v));
	else if (json_is_real(v))
		buf_printf(b, "%.15g", json_real_value(v));
	else
		buf_puts(b, json_is_true(v) ? "on" : "off");
}

/* The member of that name, made when it is missing. Borrowed. */
static json_t *member_of(json_t *o, const char *key)
{
	if (!json_is_object(json_object_get(o, key)))
		json_object_set_new(o, key, json_object());
	return json_object_get(o, key);
}

static json_t *part_of(json_t *doc, const char *title)
{
	if (title[0] == '\0')
		return doc;
	if (str_is_one_of(title, "primary|replica|persisted"))
		return member_of(doc, title);
	return member_of(member_of(doc, "nodes"), title);
}

/* Of a part that may be missing. Borrowed. */
static json_t *find_setting(const json_t *part, const char *name)
{
	const json_t *settings = json_object_get(part, "settings");

	return json_object_get(settings, find_name(settings, name));
}

static void remove_setting(json_t *part, const char *name)
{
	json_t *settings = json_object_get(part, "settings");

	if (find_name(settings, name) != NULL)
		json_object_del(settings, find_name(settings, name));
}

static void put_setting(json_t *part, const char *name, json_t *value)
{
	remove_setting(part, name);
	json_object_set(member_of(part, "settings"), name, value);
}

static void remove_persisted(json_t *doc, const char *name)
{
	json_t *part = json_object_get(doc, PERSISTED_PART);

	if (find_setting(part, name) == NULL)
		return;
	remove_setting(part, name);
	if (json_object_size(json_object_get(part, "settings")) == 0)
		json_object_del(doc, PERSISTED_PART);
}

void group_doc_persist(json_t *doc, const char *primary, const char *name, json_t *value)
{
	if (json_is_null(value)) {
		remove_persisted(doc, name);
		return;
	}
	put_setting(member_of(doc, PERSISTED_PART), name, value);
	remove_setting(json_object_get(doc, "primary"), name);
	remove_setting(json_object_get(json_object_get(doc, "nodes"), primary), name);
}

void group_doc_set_for_node(json_t *doc, const char *node, const char *name, json_t *value)
{
	const json_t *present = find_setting(json_object_get(json_object_get(doc, "nodes"), node), name);

	if (present == NULL)
		present = find_setting(json_object_get(doc, "replica"), name);
	if (present == NULL)
		present = find_setting(json_object_get(doc, PERSISTED_PART), name);
	if (!json_equal(present, value))
		put_setting(member_of(member_of(doc, "nodes"), node), name, value);
}

void group_doc_replace_persisted(json_t *doc, const json_t *old)
{
	const char *name;
	json_t *value;

	json_object_foreach(json_object_get(json_object_get(old, PERSISTED_PART), "settings"), name, value) {
		bool is_edited = find_setting(doc, name) != NULL && !json_equal(find_setting(doc, name), find_setting(old, name));

		if (is_edited && json_equal(value, find_setting(json_object_get(doc, PERSISTED_PART), name)))
			remove_persisted(doc, name);
	}
}

int group_doc_set(json_t *doc, const char *assignment, struct err *e)
{
	size_t len = strcspn(assignment, "="), scope_len = strcspn(assignment, ":=");
	char scope[48] = "", name[NAME_MAX_LEN + 1];
	const char *at = assignment, *value = assignment + len + 1;
	json_t *settings;

	if (assignment[len] != '=')
		return err_set(e, ERR_INVAL, "invalid setting \"%.80s\": expected NAME=VALUE", assignment);
	if (assignment[scope_len] == ':') {
		if (scope_len >= sizeof scope || scope_len == 0)
			return err_set(e, ERR_INVAL,
			               "\"%.80s\": the prefix before the colon must be primary, replica or a node name",
			               assignment);
		memcpy(scope, assignment, scope_len);
		scope[scope_len] = '\0';
		at += scope_len + 1;
		len -= scope_len + 1;
	}
	while (len > 0 && at[len - 1] == ' ')
		len--;
	value += strspn(value, " ");
	snprintf(name, sizeof name, "%.*s", (int)len, at);
	if (strcmp(scope, "slot") != 0) /* a consumer asks for its slot by the exact name */
		replace_dashes(name);
	if (len >= sizeof name || !is_setting_name(name))
		return err_set(e, ERR_INVAL, "\"%.80s\": invalid parameter name", assignment);
	to_lower(name);
	if (strcmp(name, "hba") == 0 && strcmp(scope, "slot") != 0)
		return err_set(e, ERR_INVAL, "hba is a list of rules: edit the document, or give a new one with --file");
	if (topology_set(doc, scope, name, value))
		return ERR_OK;
	if (scope[0] == '\0')
		remove_persisted(doc, name);
	settings = member_of(part_of(doc, scope), "settings");
	if (find_name(settings, name) != NULL)
		str_copy(name, sizeof name, find_name(settings, name));
	if (value[0] == '\0')
		json_object_del(settings, name);
	else
		json_object_set_new(settings, name, json_string(value));
	return ERR_OK;
}

bool group_doc_add_character_set(json_t *doc)
{
	const json_t *settings = json_object_get(doc, "settings");
	const char *name = find_name(settings, CHARACTER_SET_OPTION), *collation = find_name(settings, COLLATION_OPTION);
	char implied[CHARACTER_SET_SIZE] = CHARACTER_SET_DEFAULT;
	bool is_default;

	if (name != NULL && strcmp(object_text(settings, name), CHARACTER_SET_DEFAULT) != 0)
		return false;
	if (collation != NULL)
		character_set_of(object_text(settings, collation), implied);
	is_default = implied[0] == '\0' || strcasecmp(implied, CHARACTER_SET_DEFAULT) == 0;
	if (name != NULL && is_default)
		return false;
	json_object_set_new(member_of(doc, "settings"), name != NULL ? name : CHARACTER_SET_OPTION,
	                    json_string(is_default ? CHARACTER_SET_DEFAULT : implied));
	return true;
}

/* --- differences --- */

static int flatten_part(const struct part *p, void *arg, struct err *e)
{
	const json_t *settings = json_object_get(p->body, "settings"), *hba = json_object_get(p->body, "hba"), *line;
	AUTO(buf_done) struct buf value = {};
	char key[128];
	const char *name;
	json_t *v;
	size_t i;

	(void)e;
	json_object_foreach((json_t *)(uintptr_t)settings, name, v)
	{
		buf_clear(&value);
		add_value(&value, v);
		snprintf(key, sizeof key, "%s%s", p->title, name);
		to_lower(key);
		json_object_set_new(arg, key, json_string(value.data != NULL ? value.data : ""));
	}
	buf_clear(&value);
	json_array_foreach(hba, i, line) buf_printf(&value, "%s%s", i > 0 ? "\n" : "", json_string_value(line));
	snprintf(key, sizeof key, "%shba", p->title);
	if (value.len > 0)
		json_object_set_new(arg, key, json_string(value.data));
	return ERR_OK;
}

static json_t *flatten(const json_t *doc)
{
	json_t *flat = json_object();

	(void)each_part(doc, flatten_part, flat, NULL); /* it cannot fail */
	topology_flatten(doc, flat);
	return flat;
}

static void add_change(json_t *list, const char *name, json_t *from, json_t *to)
{
	json_t *o = json_object();

	json_object_set_new(o, "name", json_string(name));
	json_object_set(o, "from", from != NULL ? from : json_null());
	json_object_set(o, "to", to != NULL ? to : json_null());
	json_array_append_new(list, o);
}

json_t *group_doc_diff(const json_t *from, const json_t *to)
{
	json_auto_t *a = flatten(from);
	json_auto_t *b = flatten(to);
	json_t *list = json_array(), *v;
	const char *name;

	json_object_foreach(a, name, v) if (!json_equal(v, json_object_get(b, name)))
	        add_change(list, name, v, json_object_get(b, name));
	json_object_foreach(b, name, v) if (json_object_get(a, name) == NULL) add_change(list, name, NULL, v);
	return list;
}

static bool is_hba(const char *name)
{
	size_t len = strlen(name);

	return strcmp(name, "hba") == 0 || (len > 4 && strcmp(name + len - 4, ":hba") == 0);
}

static bool has_line(const char *text, const char *line, size_t len)
{
	for (const char *p = text; p != NULL; p = strchr(p, '\n')) {
		p += *p == '\n';
		if (strcspn(p, "\n") == len && memcmp(p, line, len) == 0)
			return true;
	}
	return false;
}

/* A removed rule can lock clients out. Rules can contain passwords, so they are only counted. */
static void describe_rules(struct buf *b, const char *from, const char *to)
{
	int removed = 0;

	for (const char *p = from; p != NULL; p = strchr(p, '\n')) {
		p += *p == '\n';
		removed += !has_line(to, p, strcspn(p, "\n"));
	}
	buf_puts(b, " changed");
	if (removed > 0)
		buf_printf(b, ": %d %s removed", removed, removed == 1 ? "rule" : "rules");
}

void group_doc_summary(const json_t *changes, char *buf, size_t size)
{
	AUTO(buf_done) struct buf b = {};
	const json_t *o;
	size_t i;

	json_array_foreach(changes, i, o)
	{
		const char *name = json_string_value(json_object_get(o, "name"));
		const char *from = json_string_value(json_object_get(o, "from")),
		           *to = json_string_value(json_object_get(o, "to"));

		buf_printf(&b, "%s%s", i > 0 ? ", " : "", name);
		if (is_hba(name))
			describe_rules(&b, from, to);
		else if (secret_is_setting(name, strlen(name)))
			buf_puts(&b, " changed");
		else if (to == NULL)
			buf_printf(&b, ": %s -> not set", from);
		else
			buf_printf(&b, ": %s%s%s", from != NULL ? from : "", from != NULL ? " -> " : "", to);
	}
	if (!str_copy(buf, size, b.data != NULL ? b.data : "nothing") && size > 4)
		memcpy(buf + str_border(buf, size - 4), "...", 4);
}

/* --- for drivers --- */

static void add_quoted(struct buf *b, const char *text)
{
	buf_puts(b, "'");
	for (; *text != '\0'; text++) {
		if (*text == '\'' || *text == '\\')
			buf_add(b, text, 1);
		buf_add(b, text, 1);
	}
	buf_puts(b, "'");
}

static void add_setting_line(struct buf *out, const char *scope, const char *name, const struct buf *value)
{
	buf_printf(out, "%s set %s = ", scope, name);
	add_quoted(out, value->data != NULL ? value->data : "");
	buf_puts(out, "\n");
}

static int render_part(const struct part *p, void *arg, struct err *e)
{
	const json_t *settings = json_object_get(p->body, "settings"), *hba = json_object_get(p->body, "hba"), *line;
	bool is_persisted = strcmp(p->scope, PERSISTED_PART) == 0;
	struct buf *out = arg;
	AUTO(buf_done) struct buf value = {};
	char lower[NAME_MAX_LEN + 1];
	const char *name;
	json_t *v;
	size_t i;

	(void)e;
	json_object_foreach((json_t *)(uintptr_t)settings, name, v)
	{
		buf_clear(&value);
		add_value(&value, v);
		str_copy(lower, sizeof lower, name);
		to_lower(lower);
		if (is_persisted)
			add_setting_line(out, "node:" PERSISTED_NODE, lower, &value);
		add_setting_line(out, is_persisted ? "all" : p->scope, lower, &value);
	}
	json_array_foreach(hba, i, line) buf_printf(out, "%s hba %s\n", p->scope, json_string_value(line));
	return ERR_OK;
}

void group_doc_render(const json_t *doc, uint64_t version, struct buf *out)
{
	const char *isolation = json_string_value(find_setting(json_object_get(doc, PERSISTED_PART), ISOLATION));

	buf_printf(out, "version %" PRIu64 "\n", version);
	/* PostgreSQL's replicas would refuse every query. An entry of the user's follows, and so takes precedence. */
	if (isolation != nullptr && strcasecmp(isolation, "serializable") == 0)
		buf_puts(out, "replica set " ISOLATION " = 'repeatable read'\n");
	(void)each_part(doc, render_part, out, NULL);
	topology_render(doc, out);
}
