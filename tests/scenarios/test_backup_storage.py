"""Repositories on SFTP and S3. Their servers run inside the lab's network, which has no way out."""

import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import time

import pytest

from backup_worker import Repository, final_answer, send
from backups import in_mounts
from lab import wait_for
from scenario import ENGINES, scenario

ROW = {"layouts": ["three"], "empty": {ENGINES[1:]: "the storage does not depend on the engine"}}
SSHD, WEED = "/usr/sbin/sshd", "/opt/mha-seaweedfs/bin/weed"
NEW_RESTIC = "/opt/mha-restic/bin/restic"


@pytest.fixture(autouse=True, params=["packaged", "0.18"])
def restic(request, group):
    if request.param == "packaged":
        return
    if not os.path.exists(NEW_RESTIC):
        pytest.skip("%s is missing: run contrib/setup storage" % NEW_RESTIC)
    for host in group.data_hosts:
        in_mounts(group, host, "mount", "--bind", NEW_RESTIC, shutil.which("restic"))
        group.cleanup.callback(in_mounts, group, host, "umount", "-l", shutil.which("restic"))


def serve(group, host, port, *argv):
    if not os.path.exists(argv[0]):
        pytest.skip("%s is missing: run contrib/setup storage" % argv[0])
    command, env = group.shortcut(["exec", host, *map(str, argv)])
    server = group.cleanup.enter_context(subprocess.Popen(command, env=env, cwd=group.dir))
    group.cleanup.callback(server.kill)
    wait_for("the storage server", lambda: group.run("exec", host, "ss", "-Hltn", "sport = %d" % port).stdout, 120, 0.5)


def rekey(group, repo, part, is_required):
    program = os.readlink("/proc/%s/exe" % min(map(int, group.pids(group.first, "mha-dbd"))))
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    argv = ["nsenter", "-m", "-n", "-t", str(group.postmaster(group.first)), "sh", "-c", 'exec "$0" --key-task 3<&0', program]
    with theirs, subprocess.Popen(argv, stdin=theirs), ours:
        send(ours, {"op": "rekey", "repo": {**repo.repo, "address": repo.repo["address"] + part, "password": " next "}, "others": [repo.repo],
                    "remove": True, "required": is_required})
        return final_answer(ours).get("error")


def assert_restorable(group, repo):
    repo.run("init", token="second")
    repo.run("check", host=group.replicas[0], token="second")
    assert "another one" in repo.ask("check", host=group.replicas[0], token="third")["error"]
    repo.back_up()
    assert group.write(1)
    repo.ship()
    repo.expire()
    assert repo.run("access", host=group.replicas[0])["seen"]
    assert [rekey(group, repo, "/logs", True), rekey(group, repo, "/base", True), rekey(group, repo, "/missing", False)] == [None] * 3
    assert rekey(group, repo, "/missing", True) and "wrong password" in repo.ask("access")["error"]
    repo.repo["password"] = " next "
    assert repo.restored() == [1]


def make_key(path):
    subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", path], check=True)
    return path.read_text(), path.with_suffix(".pub").read_text()


@scenario(**ROW)
def test_sftp(group):
    """The server shows a notice before and after the login."""
    repo, host = Repository(group), group.replicas[1]
    address = group.env["LAB_ADDRESS_" + host]
    (key, other), (_, host_key) = make_key(repo.dir / "client"), make_key(repo.dir / "host")
    pathlib.Path("/run/sshd").mkdir(exist_ok=True)
    notice = repo.dir / "notice"
    notice.write_text("[{staff only}] Others get: permission denied, or no such file or directory.\n" * 8)
    options = ["ListenAddress=%s:2222" % address, "AuthorizedKeysFile=%s/client.pub" % repo.dir, "StrictModes=no", "PidFile=none",
               "UsePAM=yes", "Banner=%s" % notice, "Subsystem=sftp /bin/cat %s >&2; exec /usr/lib/openssh/sftp-server" % notice]
    serve(group, host, 2222, SSHD, "-Def", "/dev/null", "-h", repo.dir / "host", *("-o" + option for option in options))
    repo.repo.update(address="sftp://%s@%s:2222/%s/remote" % (repo.user, address, repo.dir), ssh_key=key.strip().replace("\n", "\r\n"),
                     known_hosts="[%s]:2222 %s" % (address, other))
    assert "ssh: " in repo.ask("init", token="second")["error"] and not (repo.dir / "remote").exists()
    repo.repo["known_hosts"] = "[%s]:2222 %s" % (address, host_key)
    assert_restorable(group, repo)


@scenario(**ROW)
def test_s3(group):
    repo, host = Repository(group), group.replicas[1]
    address, config = group.env["LAB_ADDRESS_" + host], repo.dir / "s3.json"
    config.write_text(json.dumps({"identities": [{"name": "backup", "credentials": [{"accessKey": "key", "secretKey": "secret"}],
                                                  "actions": ["Admin", "Read", "Write", "List"]},
                                                 {"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "secret"}],
                                                  "actions": ["Read", "List"]}]}))
    serve(group, host, 8333, WEED, "-logtostderr", "server", "-ip=" + address, "-dir=%s" % repo.dir, "-master.telemetry=false",
          "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3", "-s3.config=%s" % config)
    repo.repo.update(address="s3:http://%s:8333/backups/main" % address, env={"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"})
    assert_restorable(group, repo)
    for cause, change in (("signature|denied", {"env": {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "wrong"}}),
                          ("denied", {"env": {"AWS_ACCESS_KEY_ID": "reader", "AWS_SECRET_ACCESS_KEY": "secret"}}),
                          ("does not exist", {"address": "s3:http://%s:8333/missing/main" % address})):
        begun = time.monotonic()
        assert re.search(cause, repo.ask("access", repo={**repo.repo, **change})["error"].lower()) and time.monotonic() - begun < 40
