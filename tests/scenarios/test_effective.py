"""Each server shows what applies to it, and a group that requires TLS keeps its replicas."""

import json

from lab import MYSQL, wait_for
from scenario import ENGINES, scenario
from storenode import BIN
from verification import shell


def effective(group, host):
    said = group.run("exec", host, str(BIN / "mha-shell"), "-f", "json", "group", "show-config", "main", "--effective",
                     "--file", f"{group.dir}/{host}/node.yaml").stdout
    return {one["name"]: (one["value"], one["source"]) for one in json.loads(said)["settings"]}


@scenario(layouts=["arbiter"], empty={("opengauss", "vastbase"): "it has no group configuration"}, spoils=True)
def test_each_server_shows_its_own_values(group):
    name, of_node = group.pick(postgresql=("geqo_effort", "shared_buffers"), mysql=("net_retry_count", "innodb_buffer_pool_size"))
    shell(group, "-y", "group", "edit-config", "main", "--set", f"{name}=7", "--set", f"replica:{name}=8")
    for host, value in (group.first, "7"), (group.replicas[0], "8"):
        found = effective(group, host)
        assert found[name] == (value, "group configuration") and found[of_node][1] == "node.yaml" and found["port"][1] == "mha4rdb"
        assert found[group.pick(postgresql="geqo_seed", mysql="net_write_timeout")][1] == "default"
    if group.engine == "postgresql":
        assert effective(group, group.first)["tcp_keepalives_idle"] == ("10", "mha4rdb")
        shell(group, "-y", "group", "edit-config", "main", "--set", "max_connections=123")
        wait_for("the pending restart", lambda: "restart" in effective(group, group.first)["max_connections"][1])
    else:
        shell(group, "-y", "group", "edit-config", "main", "--set", "binlog-expire-logs-seconds=4000")
        assert effective(group, group.first)["binlog_expire_logs_seconds"] == ("4000", "group configuration")


@scenario(layouts=["arbiter"], empty={tuple(set(ENGINES) - set(MYSQL)): "the rules for its replicas come first"}, spoils=True)
def test_a_replica_is_reinitialized_while_tls_is_required(group):
    shell(group, "-y", "group", "edit-config", "main", "--set", "require_secure_transport=ON")
    shell(group, "-y", "group", "reinit", "main", group.replicas[0])
    group.wait_redundant()
    group.wait_health("ok")
