"""A second group, of another engine, comes into a cluster that works: each has its own primary and its own address."""

import os
import pwd

import pytest

from lab import Lab, wait_for, why_not

pytestmark = [pytest.mark.lab, pytest.mark.long]

SHOP = """\
  - group: shop
    engine: mariadb
    bin_dir: /usr/sbin
    data_dir: {dir}/shop/data
    port: 3306
    os_user: mysql
    replication_user: replicator
    settings: ["innodb_buffer_pool_size=32M", "innodb_log_file_size=16M"]
"""


@pytest.fixture(name="lab")
def three_nodes():
    if why_not("mariadb"):
        pytest.skip(why_not("mariadb"))
    with Lab(nodes=3) as lab:
        yield lab


def add_instance(lab, host, address):
    """As an administrator does: into node.yaml and vip.allow, then mhad is started anew."""
    folder = os.path.join(lab.dir, host)
    owner = pwd.getpwnam("mysql")
    os.mkdir(folder + "/shop", 0o755)
    os.chown(folder + "/shop", owner.pw_uid, owner.pw_gid)
    with open(folder + "/node.yaml", encoding="utf-8") as f:
        text = f.read().replace("vips:\n", 'vips:\n  - {address: %s, owner: "group:shop"}\n' % address)
    with open(folder + "/node.yaml", "w", encoding="utf-8") as f:
        f.write(text + SHOP.format(dir=folder))
    with open(folder + "/vip.allow", "a", encoding="utf-8") as f:
        f.write("vip %s/32 dev eth0\nport 3306\n" % address)
    lab.crash(host)
    lab.start(host)
    lab.wait_redundant()


def groups(lab):
    return {g["name"]: g for g in lab.status().get("groups", [])}


def sql(lab, address, statement):
    done = lab.run("client", "mariadb", "--no-defaults", "--connect-timeout=2", "-h", address, "-u", "app", "-papp", "-NBe", statement, "shop", check=False)
    return done.stdout.strip() if done.returncode == 0 else None


def test_a_group_of_another_engine_is_added_and_fails_over_by_itself(lab):
    address = lab.vip[:-3] + "101"
    refused = lab.shell("n1", "group", "create", "shop", check=False)
    assert refused.returncode != 0 and "has no instance" in refused.stderr and "node.yaml" in refused.stderr
    for host in lab.data_hosts:
        add_instance(lab, host, address)
    lab.shell("n1", "group", "create", "shop", "n2")
    lab.wait_redundant()
    assert groups(lab)["shop"]["primary"] == "n2" and groups(lab)["shop"]["engine"] == "mariadb"
    refused = lab.shell("n1", "group", "policy", "shop", "sync_count=2", check=False)
    assert refused.returncode != 0 and "mariadb supports at most 1 synchronous replica, not 2" in refused.stderr
    lab.run("exec", "n2", "mariadb", "--no-defaults", "--socket=%s/n2/run/shop/mysql.sock" % lab.dir, "--user=root", "-e",
            "CREATE DATABASE shop; CREATE USER app@'%' IDENTIFIED BY 'app'; GRANT ALL ON shop.* TO app@'%'; CREATE TABLE shop.t (id INT PRIMARY KEY)")
    wait_for("a row at the address", lambda: sql(lab, address, "REPLACE INTO t VALUES (1); SELECT count(*) FROM t") == "1")
    main = groups(lab)["main"]["primary"]
    lab.signal(lab.pids("n2", "mariadbd"))
    wait_for("another primary", lambda: groups(lab).get("shop", {}).get("state") == "steady" and groups(lab)["shop"]["primary"] != "n2")
    wait_for("the row at the address", lambda: sql(lab, address, "SELECT count(*) FROM t") == "1")
    assert groups(lab)["main"]["primary"] == main
    lab.wait_redundant()
    assert "already" in lab.shell("n1", "group", "create", "shop", check=False).stderr
