"""`contrib/bench connections`: what idle connections cost the leader, and how a crowd that comes all at once is served."""

import base64
import hashlib
import hmac
import json
import os
import resource
import subprocess

from benchdisk import data_disk
from contestants import Frontend, Place, die_with_parent

FILES = 65536
WARM_UP = 200  # connections: what the first ones allocate is not what each of them costs
AT_ONCE = 200  # of the idle ones: they are to be there, not to hurry
IDLE_MAX_MB = 200
QUERY = "SELECT count(*) FROM sqlite_schema"  # an idle connection is one that has worked


class Idle(Frontend):
    name = "idle"
    sql = "auth: insecure-trust, max_connections: 50000"

    def tls(self, _node):
        return "{mode: insecure-plaintext}"


class Crowd(Frontend):
    """Clients find TLS and need a password."""

    name = "crowd"
    sql = "auth: scram, max_connections: 50000"


def raise_file_limit():
    """Here, for the servers and clients that are started from here."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for limit in (max(hard, FILES), hard):
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
            return
        except (ValueError, OSError):  # only root may go above the hard limit, and not everywhere
            pass


def connect(place, target, clients, at_once, *more, look=lambda: None):
    """(what the clients saw, what look() saw while all of them were connected)"""
    with subprocess.Popen([os.path.join(place.tests, "crowd"), "--target", target, "--clients", str(clients), "--at-once", str(at_once), *more],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent) as crowd:
        result = json.loads(crowd.stdout.readline())
        seen = look()
        crowd.stdin.close()
    return result, seen


def target_of(node, more):
    return "host=%s port=%d dbname=config %s" % (node.address, node.sql, more)


def resident_mb(pid):
    with open("/proc/%d/status" % pid, encoding="utf-8") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS:")) / 1024


def measure_idle(place, clients):
    store = Idle(8, place)
    try:
        store.start()
        leader = store.leading()
        pid = store.servers[store.nodes.index(leader)].process.pid
        target = target_of(leader, "user=bench sslmode=disable")
        connect(place, target, WARM_UP, AT_ONCE, "--query", QUERY)
        before = resident_mb(pid)
        result, after = connect(place, target, clients, AT_ONCE, "--query", QUERY, look=lambda: resident_mb(pid))
        return dict(result, mb=after - before)
    finally:
        store.stop()


def verifier(password, salt, iterations):
    """What a server keeps of a password; PASSWORD takes it in place of the text."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    parts = (base64.b64encode(b).decode() for b in (salt, stored, hmac.digest(salted, b"Server Key", "sha256")))
    return "SCRAM-SHA-256$%d:%s$%s:%s" % (iterations, *parts)


def measure_crowd(place, clients, user, password):
    store = Crowd(9, place)
    try:
        store.start()
        leader = store.leading()
        name = '"%s"' % user.replace('"', '""')
        # One iteration: deriving the key is the client's work alone, and here one processor does it for the whole crowd.
        leader.ask("CREATE ROLE %s LOGIN PASSWORD '%s'" % (name, verifier(password, os.urandom(16), 1)))
        leader.ask("GRANT readonly ON DATABASE config TO %s" % name)
        return connect(place, target_of(leader, "user='%s' password='%s' sslmode=require" % (user, password)), clients, clients)[0]
    finally:
        store.stop()


def served(result):
    words = "%d of %d were served" % (result["served"], result["clients"])
    return words + ("; the first that was not: " + result["error"].strip() if result["error"] else "")


def idle_in_words(result):
    is_met = result["mb"] < IDLE_MAX_MB and result["served"] == result["clients"]
    return "idle, without TLS: %s\n  the leader took %.0f MB for them, %.1f kB each: %s (less than %d MB)" % (
        served(result), result["mb"], 1024 * result["mb"] / max(1, result["served"]), "met" if is_met else "MISSED", IDLE_MAX_MB)


def crowd_in_words(result):
    is_met = result["served"] == result["over_tls"] == result["clients"]
    return ("at once: %s; %d over TLS, %d asked for a password: %s (all)\n"
            "  the first after %.0f ms, the median after %.0f ms, the last after %.0f ms; the clients themselves took %.1f s of processor time" % (
                served(result), result["over_tls"], result["with_password"], "met" if is_met else "MISSED",
                result["first_ms"], result["median_ms"], result["last_ms"], result["load_cpu_s"]))


def run(args):
    raise_file_limit()
    with data_disk(args.dir, no_loop=True) as disk:
        place = Place(disk.path, args.bin)
        if args.idle:
            print(idle_in_words(measure_idle(place, args.idle)), flush=True)
        if args.at_once:
            print(crowd_in_words(measure_crowd(place, args.at_once, args.user, args.password)), flush=True)
