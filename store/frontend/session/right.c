#include "store/frontend/session/right.h"

#include "store/frontend/session/session.h"

/* Whether a statement writes is what SQLite says after preparing it: WITH, RETURNING, triggers and views hide nothing from it.
 */
int right_check(const struct session *s, const struct statement *st, struct sqlerr *e)
{
	const struct shadow_info *info = &st->info;
	bool is_readonly = info->is_readonly && info->slot == SLOT_ANY && (info->uses & USES_NEXTVAL) == 0;
	enum right needed = is_readonly ? RIGHT_READONLY : RIGHT_READWRITE;

	if (info->is_secret && s->db->is_system && !s->is_control)
		return sqlerr_set(e, "42501",
		                  "permission denied: tables whose names begin with secret_ are reserved for the cluster");
	if (s->is_admin || info->is_local)
		return ERR_OK;
	if (!is_readonly && s->db->is_system)
		return sqlerr_set(e, "25006", "permission denied: the system database \"mha\" is read-only");
	if (s->right >= needed)
		return ERR_OK;
	sqlerr_set(e, "42501",
	           "permission denied: user \"%s\" has privilege %s on database \"%s\", but this statement requires %s",
	           s->user, right_name(s->right), s->db->name, right_name(needed));
	sqlerr_hint(e, "An administrator can GRANT %s ON DATABASE %s TO \"%s\".", right_name(needed), s->db->name, s->user);
	return ERR_SQL;
}

bool right_may_read(const struct session *s, const char *)
{
	return s->is_admin || s->right >= RIGHT_READONLY;
}
