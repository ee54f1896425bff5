"""Where the database servers' programs are. The environment names other versions than those that contrib/setup installs."""

import os

PG_BIN = os.environ.get("MHA_POSTGRESQL", "/usr/lib/postgresql/15") + "/bin"
MYSQL_PREFIX = os.environ.get("MHA_MYSQL", "/opt/mha-mysql") + "/usr"
