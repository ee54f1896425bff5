/* The first use of a feature that the previous release lacks (core/base/downgrade.h). Its version is committed to the system
 * database before the statement starts. Both databases share one log, so no copy has the use without the record. */
#ifndef STORE_FRONTEND_FEATURE_H
#define STORE_FRONTEND_FEATURE_H

#include "core/base/downgrade.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"

#include <jansson.h>

struct session;

typedef void (*feature_cb)(struct session *s, const struct sqlerr *e);

struct feature_use {
	const struct downgrade_feature *feature;
	feature_cb cb;
	bool is_recorded;
	struct dq_value row[3];
};

/* The session's statement would store a definition that needs STORED_FUNCTIONS_SCHEMA. */
[[nodiscard]] bool feature_stores_functions(const struct session *s);

[[nodiscard]] bool feature_enables_history(const struct session *s); /* likewise HISTORY_SCHEMA */

/* For such a statement: feature_require, and then its row in the audit log. */
void feature_switch_history(struct session *s, feature_cb cb);

/* Record the version, unless that has been done, and tell the client. 55000: a node does not confirm that it knows the feature.
 * cb comes once and later, unless the session's operation ends first. */
void feature_require(struct session *s, int version, feature_cb cb);

/* This node's answer to a survey; returned. NULL: the request is about something else. */
[[nodiscard]] json_t *feature_answer(const json_t *request);

#endif
