#include "drivers/dbd/registry.h"

#include "drivers/fake/fake.h"
#include "drivers/mysql/mysql.h"
#include "drivers/opengauss/opengauss.h"
#include "drivers/postgresql/postgresql.h"

#include <string.h>

static const struct driver *const drivers[] = {
        &driver_postgresql, &driver_mariadb, &driver_mysql, &driver_opengauss, &driver_vastbase,
#ifdef MHA_TESTS
        &driver_fake,
#endif
};

const struct driver *driver_find(const char *engine)
{
	size_t i;

	for (i = 0; i < sizeof drivers / sizeof drivers[0]; i++)
		if (strcmp(drivers[i]->name, engine) == 0)
			return drivers[i];
	return NULL;
}
