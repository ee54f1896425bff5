/* The API of mhad: JSON in, JSON out, its errors as ours. */
#ifndef SHELL_API_H
#define SHELL_API_H

#include "core/base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct shell;

/* For what mhad answers from memory: a node that takes longer is frozen, and another one is asked. */
#define API_READ_TIMEOUT_MS 3000
/* For what the store has to commit. */
#define API_CHANGE_TIMEOUT_MS 15000
/* For what the controller carries out. The API gives up waiting a little earlier. */
#define API_OPERATION_TIMEOUT_MS 180000

struct api_call {
	const char *path;
	json_t *body; /* taken; NULL: GET */
	long timeout_ms;
	bool is_first_only; /* see struct http_request */
	void (*tick)(void *arg);
	void *tick_arg;
};

/* *ret is returned: json_decref. A refusal comes back as the code and sentence of the API's error, with its hint in sh->hint.
 * When an operation goes on after the API has stopped waiting (ERR_TIMEOUT), its number is printed to stdout as data. */
int api_call(struct shell *sh, const struct api_call *c, json_t **ret, struct err *e) MUST_USE;

/* GET with the usual time limit. The status may be a single node's own view, with "seen_by" and without a quorum. */
int api_get(struct shell *sh, const char *path, json_t **ret, struct err *e) MUST_USE;

/* ERR_NOQUORUM when this status was told without a quorum: with who is missing, as far as the node says it. */
int api_check_quorum(struct shell *sh, const json_t *status, struct err *e) MUST_USE;

/* "/v1/NOUN/NAME/VERB"; valid until the next call. */
const char *api_path(const char *noun, const char *name, const char *verb);

/* POST body, which is taken, with the usual time limit. *ret is returned. */
int api_change(struct shell *sh, const char *path, json_t *body, json_t **ret, struct err *e) MUST_USE;

/* POST body, which is taken, for what is only recorded or begun, and tell what came of it: the reply with --format json,
 * otherwise said, or the reply's own "text" when said is NULL. */
int api_post(struct shell *sh, const char *path, json_t *body, const char *said, struct err *e) MUST_USE;

/* A member as text: strings as they are, numbers and booleans (yes, no) spelled out; NULL when it is missing, null or empty.
 * buf must hold 32 bytes. */
const char *api_text(const json_t *object, const char *key, char *buf);

/* An integer member, or otherwise when it is missing or null. */
int64_t api_int(const json_t *object, const char *key, int64_t otherwise);

bool api_bool(const json_t *object, const char *key);

/* A string member; "" when it is missing or of another type. Borrowed. */
const char *api_string(const json_t *object, const char *key);

/* Is the instance's driver working on it: creating, copying, starting or stopping it? */
bool api_is_busy(const json_t *instance);

/* Prints the "warnings" of a response, which may be NULL. */
void api_say_warnings(const json_t *reply);

#endif
