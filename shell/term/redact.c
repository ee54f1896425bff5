#include "shell/term/redact.h"

#include "core/base/object.h"
#include "core/config/secret.h"

#include <ctype.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#define HIDDEN    "[hidden]"
#define DEPTH_MAX 8 /* of node.yaml; an alias can form a cycle */

/* The keys of node.yaml whose values are shown. */
#define PLAIN_KEYS                                                                                                             \
	"address|auth|bin_dir|ca|cert|cluster|data_dir|data_root|device|dir|durability|engine|every|failure_domain|format|"    \
	"group|"                                                                                                               \
	"health|keep|level|limit_s|listen|max_connections|mode|name|node|on_failure|os_user|owner|peer|peer_port|port|"        \
	"profile|"                                                                                                             \
	"raft|raft_port|replication_tls|replication_user|required_paths|role|run_dir|set_aside_days|set_aside_dir|slot_ttl_s|" \
	"slots|sql|sql_port|state_dir|stop_limit_s|tls|user|vip_allow"

/* The servers' settings whose values are shown even if they are no numbers or switches. */
#define PLAIN_SETTINGS                                                                                                         \
	"archive_mode|bind_address|binlog_format|binlog_row_image|character_set_server|data_directory|datadir|hba_file|"       \
	"innodb_flush_method|listen_addresses|log_bin|log_destination|log_directory|log_error|plugin_load_add|primary_slot_"   \
	"name|"                                                                                                                \
	"recovery_target_timeline|relay_log|shared_preload_libraries|socket|sql_mode|synchronous_commit|"                      \
	"synchronous_standby_names|timezone|unix_socket_directories|wal_level|wal_sync_method|mha.host|mha.port|mha.sync_"     \
	"count|mha.sync_members|mha.timeline|mha.upstream"

struct pattern {
	const char *text;
	int flags;
	bool is_compiled;
	regex_t compiled;
};

static struct pattern plain_value = {.text = "^['\"]?(-?[0-9.]+ ?([kmgt]?b?|[um]?s|min|h|d)|on|off|true|false|yes|no)?['\"]?$",
                                     .flags = REG_ICASE};

static struct pattern quotation = {.text = "(exit [0-9]+|signal [0-9]+ \\([^)]*\\)|output|exited): " /* a program's output */
                                           "|(ERROR|FATAL|PANIC):|\\[ERROR]|during startup: "        /* a server's message */
                                           "|[ (=]'|: \\\\?\""                                       /* a value in an error */
                                           "| saved by [^:]*: |-> [0-9]{3}: "}; /* settings; a request's result */

/* Where the first match ends; -1 if there is none. */
static int match(struct pattern *p, const char *text)
{
	regmatch_t found;

	if (!p->is_compiled && regcomp(&p->compiled, p->text, REG_EXTENDED | p->flags) != 0)
		abort(); /* no memory */
	p->is_compiled = true;
	return regexec(&p->compiled, text, 1, &found, 0) == 0 ? found.rm_eo : -1;
}

static void each_line(struct buf *b, const char *text, redact_fn *add_line)
{
	char *copy = mem_strdup(text), *rest = copy;

	while (rest != NULL) {
		add_line(b, strsep(&rest, "\n"));
		buf_puts(b, rest != NULL ? "\n" : "");
	}
	free(copy);
}

/* --- logs and messages --- */

static bool is_name(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* Does a value that must not be seen follow in line, as in: password=, "secret": and PASSWORD '? *ret is where it begins. */
static bool find_value(const char *line, size_t len, size_t *ret)
{
	size_t i, n, end;

	for (i = 0; i < len; i += n + 1) {
		for (n = 0; i + n < len && is_name(line[i + n]);)
			n++;
		for (end = i + n; end < len && (line[end] == ' ' || line[end] == '\t');)
			end++;
		if (end == len || strchr("=:'\"", line[end]) == NULL || !secret_is_name(line + i, n))
			continue;
		*ret = end + 1;
		return true;
	}
	return false;
}

/* Append line[len] without the passwords of scheme://user:password@host. */
static void add_without_urls(struct buf *b, const char *line, size_t len)
{
	const char *end = line + len, *p, *colon;

	while ((p = memmem(line, (size_t)(end - line), "://", 3)) != NULL) {
		for (p += 3, colon = NULL; p < end && *p != '@' && *p != '/' && !isspace((unsigned char)*p); p++)
			if (*p == ':' && colon == NULL)
				colon = p;
		if (p < end && *p == '@' && colon != NULL) {
			buf_add(b, line, (size_t)(colon + 1 - line));
			buf_puts(b, HIDDEN);
		} else {
			buf_add(b, line, (size_t)(p - line));
		}
		line = p;
	}
	buf_add(b, line, (size_t)(end - line));
}

static void add_beginning(struct buf *b, const char *line, size_t len)
{
	(void)find_value(line, len, &len);
	add_without_urls(b, line, len);
	if (line[len] != '\0')
		buf_puts(b, HIDDEN);
}

static void add_log_line(struct buf *b, const char *line)
{
	add_beginning(b, line, strlen(line));
}

static void add_message(struct buf *b, const char *line)
{
	int end = match(&quotation, line);

	add_beginning(b, line, end >= 0 ? (size_t)end : strlen(line));
}

void redact_passwords(struct buf *b, const char *text)
{
	each_line(b, text, add_log_line);
}

void redact_messages(struct buf *b, const char *text)
{
	each_line(b, text, add_message);
}

/* --- settings --- */

/* A name with a dot belongs to an extension or an application, where even a number may be a secret. */
static bool is_plain(const char *name, const char *value)
{
	if (secret_is_setting(name, strlen(name)) || strpbrk(value, "#\n") != NULL)
		return false;
	return str_is_one_of(name, PLAIN_SETTINGS) || (strchr(name, '.') == NULL && match(&plain_value, value) >= 0);
}

static void add_setting(struct buf *b, const char *line)
{
	struct buf name = {0};
	const char *value;

	for (line += strspn(line, " \t"); is_name(*line) || *line == '.'; line++)
		buf_add(&name, line, 1);
	if (name.len == 0)
		return;
	value = line + strspn(line, " \t=");
	buf_printf(b, "%s%.*s%s", name.data, (int)(value - line), line, is_plain(name.data, value) ? value : HIDDEN);
	buf_done(&name);
}

void redact_settings(struct buf *b, const char *text)
{
	each_line(b, text, add_setting);
}

/* Options have the form NAME=VALUE, and may be quoted as a whole. */
static void add_rule(struct buf *b, const char *rule)
{
	size_t len = strcspn(rule, "=#");

	buf_add(b, rule, len);
	if (rule[len] == '=')
		buf_puts(b, "=" HIDDEN);
}

void redact_effective(struct buf *b, const json_t *effective)
{
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(effective, "settings"), i, item)
	{
		const char *name = object_text(item, "name"), *value = object_text(item, "value");

		buf_printf(b, "%s = %s  # %s\n", name, is_plain(name, value) ? value : HIDDEN, object_text(item, "source"));
	}
	json_array_foreach(json_object_get(effective, "rules"), i, item)
	{
		add_rule(b, object_text(item, "rule"));
		buf_printf(b, "  # %s\n", object_text(item, "source"));
	}
}

/* --- documents --- */

static const char *scalar_of(const yaml_node_t *node)
{
	return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits it. */
static void add_node(struct buf *b, yaml_document_t *doc, const yaml_node_t *node, const char *key, int depth)
{
	bool is_open = depth < DEPTH_MAX && !str_is_one_of(key, "command|environment|hba|options");

	if (is_open && node->type == YAML_MAPPING_NODE) {
		for (const yaml_node_pair_t *p = node->data.mapping.pairs.start; p < node->data.mapping.pairs.top; p++) {
			const char *name = scalar_of(yaml_document_get_node(doc, p->key));

			buf_printf(b, "\n%*s%s: ", 2 * depth, "", str_is_name(name) ? name : HIDDEN);
			add_node(b, doc, yaml_document_get_node(doc, p->value), name, depth + 1);
		}
	} else if (is_open && node->type == YAML_SEQUENCE_NODE) {
		for (const yaml_node_item_t *i = node->data.sequence.items.start; i < node->data.sequence.items.top; i++) {
			buf_printf(b, "\n%*s- ", 2 * depth, "");
			add_node(b, doc, yaml_document_get_node(doc, *i), key, depth + 1);
		}
	} else if (strcmp(key, "settings") == 0) {
		add_setting(b, scalar_of(node));
	} else {
		buf_puts(b, str_is_one_of(key, PLAIN_KEYS) ? scalar_of(node) : HIDDEN);
	}
}

void redact_yaml(struct buf *b, const char *text)
{
	yaml_parser_t parser;
	yaml_document_t doc;

	if (yaml_parser_initialize(&parser) == 0)
		abort(); /* no memory */
	yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
	if (yaml_parser_load(&parser, &doc) == 0) {
		buf_printf(b, "invalid YAML in line %zu", parser.problem_mark.line + 1);
	} else {
		if (yaml_document_get_root_node(&doc) != NULL)
			add_node(b, &doc, yaml_document_get_root_node(&doc), "", 0);
		yaml_document_delete(&doc);
	}
	buf_puts(b, "\n");
	yaml_parser_delete(&parser);
}

/* Returned: json_decref. NOLINTNEXTLINE(misc-no-recursion): the JSON parser limits the depth. */
static json_t *filter_json(const char *key, json_t *value, redact_fn *filter)
{
	bool is_settings = str_is_one_of(key, "set|settings");
	struct buf text = {0};
	json_t *copy, *member;
	const char *name;

	if (secret_is_name(key, strlen(key)) || str_is_one_of(key, "hba|message_args") ||
	    (is_settings && json_is_object(value)))
		return json_string(HIDDEN);
	if (json_is_string(value)) {
		if (is_settings)
			add_setting(&text, json_string_value(value));
		else
			filter(&text, json_string_value(value));
		copy = json_string(text.data != NULL ? text.data : "");
		buf_done(&text);
		return copy;
	}
	if (!json_is_array(value) && !json_is_object(value))
		return json_incref(value);
	copy = json_is_array(value) ? json_array() : json_object();
	for (size_t i = 0; i < json_array_size(value); i++)
		json_array_append_new(copy, filter_json(key, json_array_get(value, i), filter));
	json_object_foreach(value, name, member) json_object_set_new(copy, name, filter_json(name, member, filter));
	if (json_object_get(value, "action") != NULL) /* the result of an audit record may repeat the values of its request */
		json_object_del(copy, "result");
	return copy;
}

void redact_answer(struct buf *b, json_t *answer, redact_fn *filter)
{
	json_auto_t *filtered = filter_json("", answer, filter);
	char *text = json_dumps(filtered, JSON_INDENT(1));

	buf_printf(b, "%s\n", text);
	free(text);
}
