#include "core/ipc/report_fields.h"

#include "core/config/replication_auth.h"
#include "core/ipc/field_rows.h"

#include <stdcountof.h>
#include <string.h>

#define RECORD struct defect
static const struct field defect_fields[] = {
        {FIELD("kind", kind, UINT)},
        {FIELD("key", key, UINT)},
        {FIELD("text", text, TEXT)},
        {},
};
#undef RECORD

static bool accept_disk(void *object)
{
	const struct disk_space *d = object;

	return d->total_bytes > 0;
}

#define RECORD struct disk_space
static const struct field disk_fields[] = {
        {FIELD("path", path, TEXT)},
        {FIELD("free", free_bytes, UINT)},
        {FIELD("total", total_bytes, UINT)},
        {},
};
#undef RECORD

#define RECORD                                        struct server_report
#define FIELD_ROW(source, type, name, key, kind, ...) {FIELD(key, name, kind), __VA_ARGS__},
#define NO_ROW(source, type, name)

static_assert(MAX_TRANSACTIONS == 3, "each transaction has keys of its own");

const struct field server_report_fields[] = {
        SERVER_REPORT_TABLE(FIELD_ROW, NO_ROW)
        /* The parts. */
        {ELEMENTS("disks", disks.list, ARRAY, disks.count), .fields = disk_fields, .accept = accept_disk},
        {FIELD("retention", disks.retention, TEXT)},
        {FIELD("findings", findings.lines, TEXT)},
        {FIELD("xact0_age", transactions[0].age_s, UINT)},
        {FIELD("xact0", transactions[0].session, TEXT)},
        {FIELD("xact1_age", transactions[1].age_s, UINT)},
        {FIELD("xact1", transactions[1].session, TEXT)},
        {FIELD("xact2_age", transactions[2].age_s, UINT)},
        {FIELD("xact2", transactions[2].session, TEXT)},
        {ELEMENTS("defects", defects.list, ARRAY, defects.count), .fields = defect_fields},
        {FIELD("local_checks", local.checks, UINT)},
        {FIELD("local", local.kinds, UINT)},
        {FIELD("local_unknown", local.unknown, UINT)},
        {FIELD("local_tables", local.tables, TEXT)},
        {FIELD("local_slots", local.slots, TEXT)},
        {},
};

#define MEMBER_ROW(source, type, name, ...) {FROM_##source, offsetof(RECORD, name), sizeof(type)},

static const struct member {
	enum report_source source;
	size_t offset, size;
} members[] = {SERVER_REPORT_TABLE(MEMBER_ROW, MEMBER_ROW)};

void server_report_take(struct server_report *to, const struct server_report *from, unsigned sources)
{
	for (const struct member *m = members; m < members + countof(members); m++)
		if ((m->source & sources) != 0)
			memcpy((char *)to + m->offset, (const char *)from + m->offset, m->size);
}
