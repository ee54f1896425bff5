/* Converts between a struct and a JSON object, as a table of its fields describes.
 *
 * A missing key reads as zero and an unknown key is ignored, so releases can add fields.
 * A number above the reader's maximum rejects the frame: a new value of a released enum needs a new key. */
#ifndef IPC_FIELDS_H
#define IPC_FIELDS_H

#include "core/base/err.h"
#include "core/base/str.h"
#include "core/config/config.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#define FIELDS_NO_NODE (-1)

enum field_type {
	FIELD_BOOL,      /* bool or uint8_t */
	FIELD_UINT,      /* an integer or enum of up to 64 bits, from 0 to 2^63 - 1 */
	FIELD_INT,       /* 64 bits, sent with a sign */
	FIELD_ENUM,      /* sent as a name; an unknown one reads as 0 */
	FIELD_AGE,       /* int or int64_t, -1 for never; the key is required */
	FIELD_STRING,    /* rejected if it is too long */
	FIELD_TEXT,      /* for people; truncated if it is too long, so that the frame's lease requests are not lost */
	FIELD_HEAP,      /* a pointer to a string, which fields_read() allocates; NULL if the key is missing */
	FIELD_MAP,       /* a json_t *, for an object whose keys are data; NULL if the key is missing */
	FIELD_NODE,      /* an index, sent as a name; an unknown name reads as NODE_NONE */
	FIELD_SET,       /* a node_set; rejected if a name is unknown */
	FIELD_KNOWN_SET, /* a node_set; empty if a name is unknown, as that of a node that has just joined */
	FIELD_STRUCT,    /* a struct in the struct */
	FIELD_INLINE,    /* the same, but its keys are in the enclosing object; its own key is "" */
	FIELD_ARRAY,     /* an array in the struct; surplus elements are dropped */
	FIELD_LIST,      /* a pointer to an array, which fields_read() allocates */
	FIELD_OBJECT     /* a pointer to one struct, which fields_read() allocates; NULL if the key is missing */
};

/* When a key is sent. */
enum field_presence {
	FIELD_UNLESS_ZERO, /* or false, "", an empty list or NULL */
	FIELD_ALWAYS,
	FIELD_IF_FLAG /* a bool member says so, which fields_read() sets if the key is present */
};

/* A table ends with a row of zeros. */
struct field {
	const char *key;
	size_t offset, size;
	enum field_type type;
	enum field_presence presence;
	uint64_t max;                 /* UINT: the highest value, 0 for all that fit; LIST: the most elements */
	const char *chars;            /* STRING: the allowed characters; NULL for all */
	const char *const *names;     /* ENUM: NULL-terminated */
	const struct field *fields;   /* STRUCT, INLINE, ARRAY, LIST, OBJECT: the element's table; NULL for strings */
	bool (*accept)(void *object); /* ARRAY, LIST: called for each element that was read; false drops it */
	size_t element_size, count_offset, count_size, flag_offset;
};

/* Adds the fields of `object` to `o`. */
void fields_write(const struct config *c, const struct field *table, const void *object, json_t *o);

/* Fills a zeroed `object`. ERR_PROTOCOL names the key. The caller frees lists and objects, also after a failure. */
[[nodiscard]] int fields_read(const struct config *c, const struct field *table, const json_t *o, void *object, struct err *e);

/* The same two on the text of a JSON object, after its opening brace or after another member. They build no json_t. */
void fields_print(const struct config *c, const struct field *table, const void *object, struct buf *b);
/* Reads members as fields_print() writes them, in the table's order and without white space, and advances *at in the
 * NUL-terminated text. If it returns false or stops before the closing brace, the text may still be valid: discard `object` and
 * let fields_read() decide. */
[[nodiscard]] bool fields_scan(const struct config *c, const struct field *table, const char **at, void *object);

/* For tables without nodes. NULL for NULL. Returned: json_decref. */
json_t *fields_json(const struct field *table, const void *object);
/* The reverse; NULL if `o` is NULL or invalid. Returned: fields_free. */
void *fields_new(const struct field *table, const json_t *o, size_t size, struct err *e);
/* A deep copy; NULL for NULL. Returned: fields_free. */
void *fields_copy(const struct field *table, const void *object, size_t size);
void fields_free(const struct field *table, void *object);

/* Makes the FIELD_TEXT members valid UTF-8, as sending them would. Does not descend into elements. */
void fields_make_utf8(const struct field *table, void *object);

/* Checks a struct without pointers that another process has written: every string ends within its member, and no number or
 * count exceeds its maximum. */
bool fields_are_sound(const struct field *table, const void *object);

/* A node is its index in the configuration, and a set has one bit for each. They are sent as "n1" and "n1,n2". */
int fields_node(const struct config *c, const char *name);
char *fields_set_format(const struct config *c, uint32_t s, char *buf, size_t size);
[[nodiscard]] bool fields_set_parse(const struct config *c, const char *names, uint32_t *ret);

#endif
