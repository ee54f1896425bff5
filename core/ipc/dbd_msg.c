#include "core/ipc/dbd_msg.h"
#include "core/base/err.h"
#include "core/ipc/report_fields.h"

#include <stddef.h>
#include <string.h>

static bool is_report_sound(const struct dbd_report *r)
{
	if (r->standby_count > DBD_MAX_STANDBYS)
		return false;
	for (size_t i = 0; i < r->standby_count; i++)
		if (!DBD_IS_ENDED(r->standbys[i].name))
			return false;
	return DBD_IS_ENDED(r->upstream) && DBD_IS_ENDED(r->sync_members) && DBD_IS_ENDED(r->last_error) &&
	       fields_are_sound(server_report_fields, &r->server);
}

bool dbd_msg_is_busy(const struct dbd_msg *m)
{
	return m->type == DBD_REPLY && m->rc == ERR_REFUSED && m->mode == DBD_REPLY_BUSY;
}

bool dbd_msg_is_sound(const struct dbd_msg *m)
{
	size_t i;

	for (i = 0; i < DBD_MAX_PEERS; i++)
		if (!DBD_IS_ENDED(m->peers[i]))
			return false;
	return DBD_IS_ENDED(m->peer_node) && DBD_IS_ENDED(m->peer_host) && DBD_IS_ENDED(m->system_id) &&
	       DBD_IS_ENDED(m->sync_members) && DBD_IS_ENDED(m->text) && is_report_sound(&m->report);
}

void dbd_msg_add_name(char *list, size_t cap, const char *name)
{
	size_t len = strlen(list), size = strlen(name) + 1;

	if (len + 1 + size > cap)
		return;
	if (len > 0)
		list[len++] = ',';
	memcpy(list + len, name, size);
}
