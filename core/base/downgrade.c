#include "core/base/downgrade.h"

#include <stdcountof.h>
#include <stddef.h>

/* Each also has a file in schema/mha. */
static const struct downgrade_feature features[] = {
        {STORED_FUNCTIONS_SCHEMA, "stored_functions", "a table, index or view that calls the store's own functions"},
        {KEY_REPLACEMENT_SCHEMA, "key_replacement", "the replacement of the cluster's keys"},
        {LEASES_SCHEMA, "leases", "a named lease"},
        {HISTORY_SCHEMA, "history", "the history of a table"},
        {TABLE_PRIVILEGES_SCHEMA, "table_privileges", "a privilege on a table"},
        {RESTORE_POINTS_SCHEMA, "restore_points", "a restore point"},
};

const struct downgrade_feature *downgrade_feature(long long version)
{
	for (size_t i = 0; i < countof(features); i++)
		if (features[i].version == version)
			return &features[i];
	return nullptr;
}
