"""Repositories on SFTP and S3. Their servers run inside the lab's network, which has no way out."""

import json
import os
import pathlib
import subprocess

import pytest

from backup_worker import Repository
from lab import wait_for
from scenario import ENGINES, scenario

ROW = {"layouts": ["three"], "empty": {ENGINES[1:]: "the storage does not depend on the engine"}}
SSHD, WEED = "/usr/sbin/sshd", "/opt/mha-seaweedfs/bin/weed"


def serve(group, host, port, *argv):
    if not os.path.exists(argv[0]):
        pytest.skip("%s is missing: run contrib/setup storage" % argv[0])
    command, env = group.shortcut(["exec", host, *map(str, argv)])
    server = group.cleanup.enter_context(subprocess.Popen(command, env=env, cwd=group.dir))
    group.cleanup.callback(server.kill)
    wait_for("the storage server", lambda: group.run("exec", host, "ss", "-Hltn", "sport = %d" % port).stdout, 120, 0.5)


def assert_restorable(group, repo):
    repo.run("init", token="second")
    repo.run("check", host=group.replicas[0], token="second")
    assert "another one" in repo.ask("check", host=group.replicas[0], token="third")["error"]
    repo.back_up()
    assert group.write(1)
    repo.ship()
    repo.expire()
    assert repo.restored() == [1]


def make_key(path):
    subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", path], check=True)
    return path.read_text(), path.with_suffix(".pub").read_text()


@scenario(**ROW)
def test_sftp(group):
    repo, host = Repository(group), group.replicas[1]
    address = group.env["LAB_ADDRESS_" + host]
    (key, other), (_, host_key) = make_key(repo.dir / "client"), make_key(repo.dir / "host")
    pathlib.Path("/run/sshd").mkdir(exist_ok=True)
    options = ["ListenAddress=%s:2222" % address, "AuthorizedKeysFile=%s/client.pub" % repo.dir, "StrictModes=no", "PidFile=none",
               "UsePAM=yes", "Subsystem=sftp internal-sftp"]
    serve(group, host, 2222, SSHD, "-Def", "/dev/null", "-h", repo.dir / "host", *("-o" + option for option in options))
    repo.repo.update(address="sftp://%s@%s:2222/%s/remote" % (repo.user, address, repo.dir), ssh_key=key.strip().replace("\n", "\r\n"),
                     known_hosts="[%s]:2222 %s" % (address, other))
    assert "error" in repo.ask("init", token="second") and not (repo.dir / "remote").exists()
    repo.repo["known_hosts"] = "[%s]:2222 %s" % (address, host_key)
    assert_restorable(group, repo)


@scenario(**ROW)
def test_s3(group):
    repo, host = Repository(group), group.replicas[1]
    address, config = group.env["LAB_ADDRESS_" + host], repo.dir / "s3.json"
    config.write_text(json.dumps({"identities": [{"name": "backup", "credentials": [{"accessKey": "key", "secretKey": "secret"}],
                                                  "actions": ["Admin", "Read", "Write", "List"]}]}))
    serve(group, host, 8333, WEED, "-logtostderr", "server", "-ip=" + address, "-dir=%s" % repo.dir, "-master.telemetry=false",
          "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3", "-s3.config=%s" % config)
    repo.repo.update(address="s3:http://%s:8333/backups/main" % address, env={"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"})
    assert_restorable(group, repo)
