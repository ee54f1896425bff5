"""Where the database servers' programs are. The environment names other versions than those that contrib/setup installs."""

import os
import re
import subprocess

PG_BIN = os.environ.get("MHA_POSTGRESQL", "/usr/lib/postgresql/15") + "/bin"
MYSQL_PREFIX = os.environ.get("MHA_MYSQL", "/opt/mha-mysql") + "/usr"


def pg_major():
    return int(re.search(rb"\d+", subprocess.run([PG_BIN + "/postgres", "--version"], capture_output=True, check=True).stdout)[0])
