"""Where the database servers' programs are. The environment names other versions than those that contrib/setup installs."""

import glob
import os
import re
import subprocess

NEWEST = max((float(path.split("/")[4]) for path in glob.glob("/usr/lib/postgresql/[0-9]*/bin/postgres")), default=0)
PG_BIN = os.environ.get("MHA_POSTGRESQL", "/usr/lib/postgresql/%g" % NEWEST) + "/bin"
PSQL = "/usr/lib/postgresql/%g/bin/psql" % NEWEST if NEWEST else "psql"  # Debian's wrapper takes longer than most statements
MARIADB_PREFIX = os.environ.get("MHA_MARIADB", "") + "/usr"
MYSQL_PREFIX = os.environ.get("MHA_MYSQL", "/opt/mha-mysql") + "/usr"


def pg_major():
    return int(re.search(rb"\d+", subprocess.run([PG_BIN + "/postgres", "--version"], capture_output=True, check=True).stdout)[0])
