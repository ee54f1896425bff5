"""Runs contrib/examples/rolling-update on the hosts of a lab."""

import http.server
import json
import os
import shlex
import subprocess
import threading

from lab import REPO


class Hosts(http.server.BaseHTTPRequestHandler):
    """Stands in for what the lab's hosts lack: an update, and a reboot."""

    def do_GET(self):  # pylint: disable=invalid-name
        _, verb, host = self.path.split("/")
        site = self.server
        if verb == "boot":
            answer = str(site.done.count(("reboot", host)))
        else:
            site.done.append((verb, host))
            if verb == "reboot":
                site.lab.crash(host)  # no orderly stop may make up for what maintenance has left there
            if victim := site.failures.get((verb, host)):
                site.lab.crash(victim)
            if verb == "reboot":
                site.lab.start(host)
            answer = ""
        self.send_response(200)
        self.end_headers()
        self.wfile.write(answer.encode())

    def log_message(self, *_):
        pass


def update(lab, folder, hosts, failures, timeout_s=240):
    """Runs the shipped script. failures: {(step, host): the host that fails then}. Returns its result and the steps that it took."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hosts) as site:
        site.lab, site.failures, site.done = lab, failures, []
        threading.Thread(target=site.serve_forever, daemon=True).start()
        ask = f"exec curl -fsS --noproxy '*' http://127.0.0.1:{site.server_port}"
        ssh = folder / "ssh"
        ssh.write_text(f"""#!/bin/sh
case $2 in
  update) {ask}/update/$1 ;;
  "systemctl reboot") {ask}/reboot/$1 ;;
  "cat /proc/sys/kernel/random/boot_id") {ask}/boot/$1 ;;
  *) exec {shlex.join(lab.command("exec"))} "$1" $2 ;;
esac
""")
        ssh.chmod(0o755)
        env = {**os.environ, "MHA_SSH": str(ssh), "MHA_TIMEOUT": str(timeout_s)}
        done = subprocess.run([f"{REPO}/contrib/examples/rolling-update", "update", *hosts], text=True, check=False, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=env)
        site.shutdown()
    print(done.stdout)
    return done, site.done


def no_row_is_lost(lab, probe):
    probe.wait_writing(rows=100)
    probe.stop()
    assert probe.missing("postgresql", lab.primary()) == set() and probe.missing("store", lab.status()["leader"]) == set()


def failovers(lab):
    operations = json.loads(lab.shell(lab.primary(), "-f", "json", "group", "operations", "main").stdout)["operations"]
    return [operation for operation in operations if operation["kind"] == "failover"]
