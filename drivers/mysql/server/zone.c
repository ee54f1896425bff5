#include "drivers/mysql/server/zone.h"

#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/server.h"

#include <stdio.h>
#include <stdlib.h>

#define ZONES_DIR "/usr/share/zoneinfo"
#define RULES_MAX (1 << 20)

/* The file that the C library reads for this value of TZ. It is missing for a rule such as CST-8. */
static char *rules_path(const char *tz, char path[PATH_MAX])
{
	const char *dir = getenv("TZDIR");

	if (tz[0] == '/')
		str_copy(path, PATH_MAX, tz);
	else
		snprintf(path, PATH_MAX, "%.1000s/%.1000s", dir != nullptr ? dir : ZONES_DIR, tz);
	return path;
}

/* A name follows the updates of tzdata. A path means something else on another host, and so does the name localtime. */
static const char *find_name(const char *tz, char link[PATH_MAX])
{
	const char *name;

	if (tz[0] != '/')
		return tz;
	name = strstr(tz, "/zoneinfo/");
	if (name == nullptr && file_read_link(tz, link))
		name = strstr(link, "/zoneinfo/");
	return name != nullptr ? name + strlen("/zoneinfo/") : "";
}

int zone_record(const struct driver_ctx *ctx, struct err *e)
{
	char path[PATH_MAX], real[PATH_MAX], link[PATH_MAX], record[MY_PATH_SIZE];
	const char *tz = getenv("TZ");
	AUTO(buf_done) struct buf rules = {};

	if (tz != nullptr && tz[0] == ':')
		tz++;
	if (tz == nullptr || strcmp(tz, "localtime") == 0)
		tz = ZONE_HOST_FILE;
	const char *name = find_name(tz, link);
	my_data_path(ctx, ZONE_RULES_FILE, record);
	if (tz[0] != '\0' && realpath(rules_path(tz, path), real) != nullptr) {
		TRY(file_read_tail(real, RULES_MAX, &rules, e));
		TRY(file_write(record, rules.data, rules.len, e));
	} else {
		TRY(file_remove(record, e));
		if (name[0] == '\0')
			name = "UTC0";
	}
	return file_update(my_data_path(ctx, ZONE_NAME_FILE, record), name, nullptr, e);
}

int zone_forget(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	TRY(file_remove(my_data_path(ctx, ZONE_NAME_FILE, path), e));
	return file_remove(my_data_path(ctx, ZONE_RULES_FILE, path), e);
}

/* The C library takes an unknown name for UTC. */
const char *zone_find(const struct driver_ctx *ctx, const char *data_dir, char buf[PATH_MAX])
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf name = {};

	if (driver_variable(ctx, "TZ") != nullptr || !file_exists(backup_path(data_dir, ZONE_NAME_FILE, path)))
		return getenv("TZ");
	if (file_read_tail(path, PATH_MAX, &name, nullptr) != ERR_OK || name.len == 0)
		buf[0] = '\0';
	else
		snprintf(buf, PATH_MAX, "%.*s", (int)strcspn(name.data, "\n"), name.data);
	if (buf[0] != '\0' && file_exists(rules_path(buf, path)))
		return buf;
	if (file_exists(backup_path(data_dir, ZONE_RULES_FILE, path)))
		str_copy(buf, PATH_MAX, path);
	return buf;
}
