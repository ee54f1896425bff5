"""Somebody's PostgreSQL, with clients, on a host that gets mhad: it serves on until `cluster init`, which takes it over by a clean restart."""

import os
import pathlib
import subprocess
import time

import pytest

from lab import LAB, Lab, wait_for
from serverdirs import PG_BIN


pytestmark = pytest.mark.lab


class Somebody:
    """As Debian lays a server out: the data in one place, the settings in another."""

    def __init__(self, lab, folder="data", port=None):
        self.lab, self.data, self.etc = lab, lab.dir + "/n1/pg/" + folder, lab.dir + "/n1/pg/etc"
        for command in (PG_BIN + "/initdb -D %s -A trust --no-sync" % self.data, "mkdir -p %s/conf.d" % self.etc,
                        "mv %s/postgresql.conf %s/pg_hba.conf %s/pg_ident.conf %s" % (self.data, self.data, self.data, self.etc)):
            self.run(command)
        self.write("postgresql.conf", "data_directory = '%s'\nhba_file = '%s/pg_hba.conf'\nident_file = '%s/pg_ident.conf'\ninclude_dir = 'conf.d'\n"
                   "unix_socket_directories = '%s'\nlisten_addresses = '*'\nport = %s\n" % (
                       self.data, self.etc, self.etc, self.etc, port or lab.env["LAB_DB_PORT"]))
        self.write("conf.d/mine.conf", "work_mem = '7MB'\n")
        self.write("pg_hba.conf", "host all all 10.77.0.0/24 trust\n")
        self.start()

    def start(self):
        self.run(PG_BIN + "/pg_ctl -s -w -D %s -l %s/log -o '-c config_file=%s/postgresql.conf' start" % (self.data, self.etc, self.etc))

    def run(self, command):
        self.lab.run("exec", "n1", "runuser", "-u", "postgres", "--", "sh", "-c", "cd / && " + command)

    def write(self, name, text):
        with open(os.path.join(self.etc, name), "a", encoding="ascii") as f:
            f.write(text)
        self.run("test -r %s/%s" % (self.etc, name))


@pytest.fixture(name="lab")
def host_with_a_database():
    """n1 with somebody's server, and without mhad."""
    with Lab(nodes=1) as lab:
        lab.crash("n1")
        lab.wipe("n1")
        lab.run("exec", "n1", "nft", "flush", "ruleset")
        lab.heal("n1")
        lab.somebody = Somebody(lab)
        lab.psql("n1", "CREATE ROLE app LOGIN; GRANT ALL ON SCHEMA public TO app", user="postgres")
        yield lab


def start_mhad(lab):
    """Beside the server that is already running, which `lab start` refuses."""
    with open(lab.dir + "/n1/log/mhad.log", "w", encoding="utf-8") as log:
        return subprocess.Popen([LAB, "--dir", lab.dir, "exec", "n1", "mhad", "--config", lab.dir + "/n1/node.yaml"], stderr=log)


def said(lab, text):
    with open(lab.dir + "/n1/log/mhad.log", encoding="utf-8") as f:
        return text in f.read()


def test_a_running_database_is_taken_over_when_the_cluster_is_made(lab):
    server, address = lab.postmaster("n1"), lab.env["LAB_ADDRESS_n1"]
    with lab.probe("adoption", targets=("postgresql",), address=address, arp=False) as probe:
        probe.wait_writing()
        mhad = start_mhad(lab)
        for words in ("leaving it running until the group is created", "leaving its ports unchanged"):
            wait_for(words, lambda w=words: said(lab, w))
        probe.wait_writing(rows=50)

        assert lab.postmaster("n1") == server and probe.report().errors("postgresql") == []

        obstacle = lab.somebody.data + "/roots-own"
        os.mkdir(obstacle, 0o700)
        wait_for("the refusal", lambda: obstacle in lab.run("exec", "n1", "mha-shell", "-y", "cluster", "init", check=False).stderr, every=0.2)
        os.rmdir(obstacle)
        probe.wait_writing()
        assert lab.postmaster("n1") == server and probe.report().errors("postgresql") == []

        begun_at = time.monotonic()
        wait_for("a cluster", lambda: lab.run("exec", "n1", "mha-shell", "-y", "cluster", "init", check=False).returncode == 0, every=0.2)
        wait_for("the cluster's own server", lambda: {r["node"] for r in probe.report().acks("postgresql")} == {"", "n1"}, every=0.1)
        probe.wait_writing()
        probe.stop()
        print("writing stood still for %.2f s" % probe.report().outage("postgresql", since=begun_at)[0])
        assert probe.missing("postgresql", "n1") == set()
    assert lab.psql("n1", "SHOW work_mem") == "7MB"
    assert said(lab, "adopting the running server (process %d) -> restarting it cleanly" % server)
    wait_for("the event", lambda: "after a clean shutdown" in lab.run("exec", "n1", "mha-shell", "cluster", "events").stdout, every=0.2)
    mhad.terminate()
    mhad.wait(30)


@pytest.mark.parametrize("port", [5460, 5440], ids=["port line", "port-range"])
@pytest.mark.long
def test_a_member_leaves_a_database_and_its_port_alone_until_it_can_be_adopted(port):
    def is_served():
        return lab.run("client", PG_BIN + "/pg_isready", "-t", "2", "-h", lab.env["LAB_ADDRESS_n1"], "-p", str(port), check=False).returncode == 0

    with Lab(nodes=1, more_groups=True) as lab:
        data, config = lab.dir + "/n1/pg/shop", pathlib.Path(lab.dir, "n1/node.yaml")
        instance = "  - {group: shop, engine: postgresql, bin_dir: %s, data_dir: %s, port: %d, os_user: postgres}\n" % (PG_BIN, data, port)
        lab.crash("n1")
        config.write_text(config.read_text(encoding="utf-8").replace("instances:\n", "instances:\n" + instance), encoding="utf-8")
        with open(lab.dir + "/n1/vip.allow", "a", encoding="ascii") as allow:
            allow.write("port 5460\n")
        lab.heal("n1")
        somebody = Somebody(lab, "shop", port)
        mhad = start_mhad(lab)
        lab.wait_redundant()
        os.mkdir(data + "/roots-own", 0o700)
        assert "roots-own" in lab.run("exec", "n1", "mha-shell", "doctor", "shop", str(config), check=False).stdout
        for options in ((), ("--port", str(port))):
            refused = lab.shell("n1", "group", "create", "shop", *options, check=False)
            assert refused.returncode != 0 and "cannot adopt the database of group shop" in refused.stderr and "roots-own" in refused.stderr
            assert [g["name"] for g in lab.status()["groups"]] == ["main"]
            wait_for("the operator's server to answer", is_served, 20)
        os.rmdir(data + "/roots-own")
        lab.shell("n1", "group", "create", "shop")
        assert [g["primary"] for g in lab.status()["groups"]] == ["n1", "n1"]
        wait_for("the group's server to answer", is_served)
        assert str(port) in lab.run("exec", "n1", "nft", "list", "set", "inet", "mha_db", "ports").stdout

        lab.shell("n1", "-y", "group", "remove", "shop")
        somebody.start()
        refused = lab.shell("n1", "group", "create", "shop", check=False)
        assert refused.returncode != 0 and "a server is running on port %d" % port in refused.stderr
        wait_for("the operator's server to answer again", is_served, 20)
        somebody.run(PG_BIN + "/pg_ctl -s -w -D %s stop" % data)
        lab.shell("n1", "group", "create", "shop")
        wait_for("the group's server to answer again", is_served)
        mhad.terminate()
        mhad.wait(30)
