"""Runs contrib/examples/ansible.yaml on hosts that have a method command(), such as a BareHost or a SystemdHost."""

import json
import os
import pathlib
import re
import shlex
import subprocess

from lab import REPO

INVENTORY = re.search(r"```ini\n(.*?)```", pathlib.Path(REPO, "docs/automation.md").read_text(encoding="utf-8"), re.S)[1]


class Playbook:
    def __init__(self, directory, hosts, inventory=INVENTORY, **variables):
        self.dir, self.hosts = directory, hosts
        self.variables = {"mha_vip": "10.77.0.100", "mha_read_vip": "10.77.0.101", "mha_secret_file": f"{directory}/secret",
                          "mha_init_options": "--profile relaxed", **variables}
        (directory / "inventory").write_text(inventory)
        (directory / "host_vars").mkdir()

    def play(self, secret, *options, code=0):
        """Returns the output."""
        for host in self.hosts:  # instead of SSH, the interpreter enters the host, whose namespaces change with each boot
            python = self.dir / host.name
            python.write_text(f'#!/bin/sh\nexec {shlex.join(host.command("/usr/bin/python3"))} "$@"\n')
            python.chmod(0o755)
            (self.dir / "host_vars" / host.name).write_text(f"ansible_python_interpreter: {python}\nansible_connection: local\n")
        (self.dir / "secret").write_text(secret)
        command = ["ansible-playbook", "-vvv", "-i", "inventory", "-e", json.dumps(self.variables), *options, f"{REPO}/contrib/examples/ansible.yaml"]
        done = subprocess.run(command, cwd=self.dir, env={**os.environ, "HOME": str(self.dir), "LC_ALL": "C.UTF-8", "ANSIBLE_PIPELINING": "1"},
                              input="", capture_output=True, text=True, check=False)
        assert done.returncode == code and secret not in done.stdout + done.stderr, done.stdout + done.stderr
        return done.stdout

    def changes(self, secret):
        """Plays, and returns the number of changed tasks on each host."""
        return [int(count) for count in re.findall(r" changed=(\d+)", self.play(secret))]
