"""Sessions with the store of a lab."""
import contextlib
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg

from lab import Lab, enter_namespace


def connect(lab: Lab, source: str, target: str) -> contextlib.AbstractContextManager[Any]:
    """From the host `source` to a host or an address, with autocommit."""
    def in_namespace() -> Any:
        enter_namespace(f"/run/netns/{lab.env['LAB_NETNS_PREFIX']}{source}")
        return psycopg.connect(host=lab.env.get("LAB_ADDRESS_" + target, target), port=lab.env["LAB_SQL_PORT"], user=lab.env["LAB_USER"],
                               password=lab.env["LAB_PASSWORD"], dbname="config", autocommit=True)
    with ThreadPoolExecutor(1) as pool:
        return contextlib.closing(pool.submit(in_namespace).result())
