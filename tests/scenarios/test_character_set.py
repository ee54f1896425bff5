"""A new group stores any text, the user's character set wins, and an existing database keeps its own."""

import pathlib

from backups import WAIT_S, init
from lab import MYSQL, wait_for
from scenario import ENGINES, scenario
from verification import shell

OTHERS = {tuple(set(ENGINES) - set(MYSQL)): "its encoding is part of the database"}
CURRENT = "SELECT @@global.character_set_server, @@global.collation_server"


def wait_everywhere(group, beginning):
    """All instances have the same collation, which begins like this."""
    def check():
        answers = {group.admin_sql(host, CURRENT, check=False) for host in group.data_hosts}
        return len(answers) == 1 and answers.pop().partition("\t")[2].startswith(beginning)
    wait_for("the collation %s on all instances" % beginning, check, every=0.3)


def edit(group, *assignments):
    shell(group, "-y", "group", "edit-config", "main", *(word for one in assignments for word in ("--set", one)))


def restart_with(group, host, old, new):
    path = pathlib.Path(group.dir, host, "node.yaml")
    group.crash(host)
    path.write_text(path.read_text().replace(old, new))
    group.start(host)


def character_sets(group, name):
    """Those of another group's instances, once it is healthy."""
    def is_healthy():
        return any(g["name"] == name and g["health"]["status"] == "ok" for g in group.status().get("groups", []))
    wait_for("the group " + name, is_healthy, WAIT_S, every=0.5)
    return {group.run("exec", host, "mariadb", "--no-defaults", "--socket=%s/%s/run/%s/mysql.sock" % (group.dir, host, name), "-uroot",
                      "--password=", "-NBe", CURRENT).stdout.split()[0] for host in group.data_hosts}


def create_other(group):
    shell(group, "-y", "group", "create", "other", "--engine", group.engine, "--port", "5440")
    return character_sets(group, "other")


@scenario(layouts=["arbiter"], empty=OTHERS, short=["mariadb-arbiter"], spoils=True)
def test_a_new_group_stores_chinese_text_on_every_instance(group):
    sql = "SET NAMES utf8mb4, sql_mode = ''; CREATE TABLE c (name text); INSERT INTO c VALUES ('张三'); SELECT hex(name) FROM c"
    assert group.database_sql(group.vip, sql) == "张三".encode().hex().upper()
    wait_everywhere(group, "utf8mb4_")
    for assignments, collation in ((["collation_server=utf8mb4_bin"], "utf8mb4_bin"), (["collation_server=gbk_bin"], "gbk_bin"),
                                   (["collation_server=", "character_set_server=latin1"], "latin1_swedish_ci")):
        edit(group, *assignments)
        wait_everywhere(group, collation)
    shell(group, "-y", "group", "rollback", "main", "0")
    wait_everywhere(group, "utf8mb4_")


@scenario(layouts=["arbiter"], empty=OTHERS, spoils=True)
def test_the_default_outlasts_a_failover_and_a_reinitialization_and_reaches_an_added_group(group):
    assert create_other(group) == {"utf8mb4"}
    group.signal(group.postmaster(group.first))
    group.wait_primary(not_this=group.first)
    group.wait_redundant()
    shell(group, "-y", "group", "reinit", "main", group.first)
    group.wait_redundant()
    wait_everywhere(group, "utf8mb4_")


@scenario(layouts=["single"], empty=OTHERS, spoils=True)
def test_node_yaml_overrides_the_default(group):
    old = '"innodb_buffer_pool_size=64M"'
    for setting, collation in (("character-set-server=gbk", "gbk_chinese_ci"), ("collation_server=latin1_bin", "latin1_bin"),
                               ("collation_server=utf8mb4_bin", "utf8mb4_bin")):
        restart_with(group, "n1", old, '"%s"' % setting)
        old = '"%s"' % setting
        wait_everywhere(group, collation)


@scenario(layouts=["arbiter"], empty={**OTHERS, "mysql": "its default is the server's own"}, spoils=True)
def test_an_adopted_database_and_its_copies_keep_the_servers_own(group):
    """Like a group of an earlier release, it has no value in its configuration."""
    own = group.run("exec", "n1", "mariadbd", "--no-defaults", "--help", "--verbose").stdout.rpartition("\ncharacter-set-server")[2].split()[0]
    leader = group.wait_primary_leads() and group.first
    group.run("exec", leader, "mariadb-install-db", "--no-defaults", "--user=mysql", "--innodb-log-file-size=16M",
              "--datadir=%s/%s/pg/groups/other" % (group.dir, leader))
    assert create_other(group) == {own}
    shell(group, "-y", "group", "edit-config", "other", "--set", "wait_timeout=777")
    shell(group, "-y", "group", "reinit", "other", "n2")
    assert character_sets(group, "other") == {own}
    init(group)
    shell(group, "-y", "backup", "create", "other")
    for source, copy, port, expected in (("other", "old", "5441", own), ("main", "new", "5442", "utf8mb4")):
        shell(group, "-y", "group", "restore", source, "--latest", "--as", copy, "--port", port)
        assert character_sets(group, copy) == {expected}
