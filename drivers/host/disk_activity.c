#include "drivers/host/disk_activity.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

/* The number at this index in a file of the device (Documentation/block/stat.rst); 0 if there is none. */
static uint64_t read_field(dev_t device, const char *file, int index)
{
	char path[64], text[256], *at = text;
	uint64_t value = 0;
	FILE *f;

	snprintf(path, sizeof path, "/sys/dev/block/%u:%u/%s", major(device), minor(device), file);
	f = fopen(path, "re");
	if (f == NULL)
		return 0;
	if (fgets(text, sizeof text, f) != NULL)
		for (int i = 0; i <= index; i++)
			value = strtoull(at, &at, 10);
	fclose(f);
	return value;
}

bool disk_activity_has_advanced(struct disk_activity *last, dev_t device)
{
	struct disk_activity before = *last;

	*last = (struct disk_activity){device, read_field(device, "stat", 0), read_field(device, "stat", 4)};
	if (before.device != device)
		return false;
	/* A frozen file system is still read, but sends no write. */
	return last->writes != before.writes || (last->reads != before.reads && read_field(device, "inflight", 1) > 0);
}
