/* Prepared statements and portals of the extended protocol, as data. */
#ifndef STORE_FRONTEND_PORTAL_H
#define STORE_FRONTEND_PORTAL_H

#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/statement/statement.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uthash.h>

struct prepared {
	UT_hash_handle hh;
	char *name;
	unsigned refs; /* the table's, and each portal's */
	char *text;    /* rewritten for SQLite */
	struct statement st;
	unsigned param_count;
	uint32_t *oids; /* of param_count: the client's, else the cast's, else 0 */
	uint32_t *declared_oids; /* oids before the statement's own types replaced the zeros; NULL: they did not */
	bool is_described;       /* the client was told its types */
};

struct portal {
	UT_hash_handle hh;
	char *name;
	struct prepared *prepared;
	char *data;          /* the Bind message: values point into it */
	size_t data_len;
	struct buf *scratch; /* per parameter: what had to be decoded */
	struct dq_value *values;
	int16_t *formats;
	size_t format_count;
	bool is_run;
	struct buf rows; /* DataRows that a limited Execute has not sent yet */
	size_t rows_at;
	char tag[64];
};

/* From a Parse message; its statement is not read yet. NULL with e when it cannot be. Returned: end it with prepared_unref. */
struct prepared *prepared_new(struct msg_in *m, struct sqlerr *e);
void prepared_need_params(struct prepared *p, unsigned count); /* raises param_count; the new ones have no type */
void prepared_unref(struct prepared *p);
void prepared_remove(struct prepared **table, struct prepared *p);

/* The type of the array that parameter i is where the statement asks for one of its members (= ANY($1)); 0: it does not. */
uint32_t prepared_list_type(const struct prepared *p, unsigned i);

/* SELECT $1 shows what the client said that $1 is. st is what p's text says; it is not read by others yet. */
void prepared_type_columns(const struct prepared *p, struct statement *st);

/* st returns what p's statement did. */
bool prepared_is_same(const struct prepared *p, const struct statement *st);
void prepared_describe_params(const struct prepared *p, struct buf *out); /* ParameterDescription */

/* From the rest of a Bind message, behind the two names. It can run once it is decoded, which is repeated after the types have
 * changed. */
struct portal *portal_new(const char *name, struct prepared *p, const struct msg_in *m);
int portal_decode(struct portal *portal, struct sqlerr *e) MUST_USE;
void portal_free(struct portal *portal); /* it is in no table */
void portal_remove(struct portal **table, struct portal *portal);

/* Move at most limit (0: all) of the stored rows to out. Returns how many. */
int portal_take_rows(struct portal *portal, int limit, struct buf *out);

#endif
