"""The default alert rules, according to the sources."""

import pathlib
import re

from lab import REPO


def built_in():
    """The names of those that the migrations create, those that the leader installs, and the two for events."""
    migrations = "".join(path.read_text() for path in pathlib.Path(REPO, "schema/mha").glob("*.sql"))
    table = pathlib.Path(REPO, "core/base/health_reasons.h").read_text()
    return {"failover", "critical-event", *re.findall(r"\('([\w-]+)', 'mha_\S+ [<>]", migrations), *re.findall(r'REACH_\w+, "([\w-]+)"', table)}
