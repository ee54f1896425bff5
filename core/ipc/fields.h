/* Converts between a struct and a JSON object, as a table of its fields describes.
 *
 * Zero, false and "" are not sent. A missing key reads as zero and an unknown key is ignored, so releases can add fields.
 * A number above the reader's maximum rejects the frame: a new value of a released enum needs a new key. */
#ifndef IPC_FIELDS_H
#define IPC_FIELDS_H

#include "core/base/err.h"
#include "core/config/config.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FIELDS_NO_NODE (-1)

enum field_type {
	FIELD_BOOL,      /* bool or uint8_t */
	FIELD_UINT,      /* an integer or enum of up to 64 bits, from 0 to 2^63 - 1 */
	FIELD_AGE,       /* int or int64_t, -1 for never; the key is required */
	FIELD_STRING,    /* rejected if it is too long */
	FIELD_TEXT,      /* for people; truncated if it is too long, so that the frame's lease requests are not lost */
	FIELD_NODE,      /* an index, sent as a name; an unknown name reads as NODE_NONE */
	FIELD_SET,       /* a node_set; rejected if a name is unknown */
	FIELD_KNOWN_SET, /* a node_set; empty if a name is unknown, as that of a node that has just joined */
	FIELD_ARRAY,     /* an array in the struct; surplus elements are dropped */
	FIELD_LIST,      /* a pointer to an array, which fields_read() allocates */
	FIELD_OBJECT     /* a pointer to one struct, which fields_read() allocates; NULL if the key is missing */
};

/* A table ends with a row of zeros. */
struct field {
	const char *key;
	size_t offset, size;
	enum field_type type;
	uint64_t max;                 /* UINT: the highest value, 0 for all that fit; LIST: the most elements */
	const char *chars;            /* STRING: the allowed characters; NULL for all */
	const struct field *fields;   /* ARRAY, LIST, OBJECT: the element's table; NULL for strings */
	bool (*accept)(void *object); /* ARRAY, LIST: called for each element that was read; false drops it */
	size_t element_size, count_offset, count_size;
};

/* Adds the fields of `object` to `o`. */
void fields_write(const struct config *c, const struct field *table, const void *object, json_t *o);

/* Fills a zeroed `object`. ERR_PROTOCOL names the key. The caller frees lists and objects, also after a failure. */
int fields_read(const struct config *c, const struct field *table, const json_t *o, void *object, struct err *e) MUST_USE;

/* Makes the FIELD_TEXT members valid UTF-8, as sending them would. Does not descend into elements. */
void fields_make_utf8(const struct field *table, void *object);

/* A node is its index in the configuration, and a set has one bit for each. They are sent as "n1" and "n1,n2". */
int fields_node(const struct config *c, const char *name);
char *fields_set_format(const struct config *c, uint32_t s, char *buf, size_t size);
bool fields_set_parse(const struct config *c, const char *names, uint32_t *ret) MUST_USE;

#endif
