/* Reads a YAML text into a struct, by a table of its keys. Errors name the line and the expected form. */
#ifndef BASE_CONFIG_YAML_H
#define BASE_CONFIG_YAML_H

#include "core/base/err.h"

#include <stddef.h>
#include <stdint.h>
#include <yaml.h>

enum config_form {
	FORM_STRING,         /* char * */
	FORM_CHOICE,         /* an enum of choice.h, written in any case */
	FORM_NUMBER,         /* uint16_t or uint32_t; it may have a unit if the key ends in _s or _days */
	FORM_NUMBER_POINTER, /* uint32_t *, where 0 differs from a missing key */
	FORM_MAPPING,        /* a struct */
	FORM_LIST,           /* a pointer to strings or structs, and an unsigned MEMBER_count */
};

/* A table of keys ends with {}. */
struct config_key {
	const char *name;
	enum config_form form;
	bool is_required; /* a required string must not be empty either */
	size_t offset;
	size_t size;                   /* of the member, or of a list's entry */
	const struct config_key *keys; /* of a mapping, or of a list's entries; nullptr for a list of strings */
	const char *const *names;      /* of a choice */
	size_t count_offset;
	uint32_t max_count;
};

#define KEY_AT(key, type, member) .name = (key), .offset = offsetof(type, member), .size = sizeof((type){}.member)

#define KEY_STRING(key, type, member)         {KEY_AT(key, type, member), .form = FORM_STRING}
#define KEY_REQUIRED(key, type, member)       {KEY_AT(key, type, member), .form = FORM_STRING, .is_required = true}
#define KEY_CHOICE(key, type, member, words)  {KEY_AT(key, type, member), .form = FORM_CHOICE, .names = (words)}
#define KEY_NUMBER(key, type, member)         {KEY_AT(key, type, member), .form = FORM_NUMBER}
#define KEY_NUMBER_POINTER(key, type, member) {KEY_AT(key, type, member), .form = FORM_NUMBER_POINTER}
#define KEY_MAPPING(key, type, member, table) {KEY_AT(key, type, member), .form = FORM_MAPPING, .keys = (table)}
#define KEY_LIST(key, type, member, table, max, ...)                                                                           \
	{.name = (key),                                                                                                        \
	 .form = FORM_LIST,                                                                                                    \
	 .offset = offsetof(type, member),                                                                                     \
	 .size = sizeof *(type){}.member,                                                                                      \
	 .keys = (table),                                                                                                      \
	 .count_offset = offsetof(type, member##_count),                                                                       \
	 .max_count = (max),                                                                                                   \
	 __VA_ARGS__}
#define KEY_STRINGS(key, type, member, ...) KEY_LIST(key, type, member, nullptr, UINT32_MAX, __VA_ARGS__)

/* Fills the zeroed struct at target, which needs config_yaml_done also after a failure. The same holds for *ret, which starts
 * zeroed too, and yaml_document_delete. ERR_INVAL: the message begins with "line N: " unless the text is empty. */
[[nodiscard]] int config_yaml_read(const char *text, size_t len, const struct config_key *keys, void *target,
                                   yaml_document_t *ret, struct err *e);

/* Frees the members that the table names, but not the struct. */
void config_yaml_done(const struct config_key *keys, void *target);

/* Prefixes e with the line that it is about. Its text begins with the path of keys ("sql: auth: ...") and quotes the offending
 * value, if any; e stays unchanged if doc has no such key. item selects an entry of a top-level list; -1: none. */
void config_yaml_locate(yaml_document_t *doc, int item, struct err *e);

#endif
