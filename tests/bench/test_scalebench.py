"""A cluster with the most groups that it can have."""

import json
import tempfile
import types

import pytest

from idlebench import opened
from scalebench import Cluster
from storenode import BIN

MAX_GROUPS = 320


@pytest.mark.long
def test_every_node_returns_the_status_of_all_groups():
    args = types.SimpleNamespace(bin=str(BIN), profile="relaxed")
    with tempfile.TemporaryDirectory(prefix="mha-bench-", dir="/var/tmp") as folder, Cluster(args, opened(folder), MAX_GROUPS) as cluster:
        for node in cluster.nodes:
            status = json.loads(node.get("/v1/status"))
            assert len(status.get("groups", [])) == MAX_GROUPS, status
