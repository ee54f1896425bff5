"""The write outage of a bare `gs_ctl switchover`, on the servers of a lab whose mha4rdb has been stopped."""

import concurrent.futures
import contextlib
import time

import psycopg

from lab import gauss_home, wait_for


def control(lab, host, *words):
    home, program = gauss_home(lab.engine), {"opengauss": "gs_ctl", "vastbase": "vb_ctl"}[lab.engine]
    lab.run("exec", host, "runuser", "-u", "postgres", "--", "env", "-C", "/", "-u", "PGPASSWORD", "GAUSSHOME=" + home,
            "LD_LIBRARY_PATH=%s/lib" % home, "PGHOST=%s/%s/pg" % (lab.dir, host),
            "%s/bin/%s" % (home, program), *words, "-D", "%s/%s/pg/data" % (lab.dir, host))


def start_by_hand(lab, host, mode):
    data, port = "%s/%s/pg/data" % (lab.dir, host), int(lab.env["LAB_DB_PORT"]) + 1
    with open(data + "/postgresql.conf", "a", encoding="ascii") as conf:
        print("synchronous_standby_names = 'ANY 1 (*)'\nunix_socket_directory = '%s/%s/pg'" % (lab.dir, host), file=conf)
        print("restart_after_crash = on", file=conf)  # otherwise the demoted server exits
        for number, peer in enumerate(sorted(set(lab.data_hosts) - {host}), 1):
            print("replconninfo%d = 'localhost=%s localport=%d remotehost=%s remoteport=%d'"
                  % (number, lab.env["LAB_ADDRESS_" + host], port, lab.env["LAB_ADDRESS_" + peer], port), file=conf)
    lab.run("exec", host, "sh", "-c",
            'nft flush ruleset; cd "$0" && rm -f disable_conn_file postmaster.pid && sed -i s/^hostssl/host/ pg_hba.conf', data)
    control(lab, host, "start", "-M", mode, "-l", data + "/bare.log")


def connect(lab, host):
    return psycopg.connect(host="%s/%s/pg" % (lab.dir, host), port=lab.env["LAB_DB_PORT"], user=lab.env["LAB_USER"],
                           password=lab.env["LAB_PASSWORD"], dbname="postgres", autocommit=True, connect_timeout=2)


def answer(lab, host, sql):
    with contextlib.suppress(psycopg.Error), connect(lab, host) as conn:
        return conn.execute(sql).fetchone()[0]
    return None


def outage(lab, old, new):
    """From the last row that the old primary acknowledges to the first on the new one."""
    streaming = "SELECT count(*) FROM pg_stat_get_wal_senders()"
    wait_for("the standbys", lambda: answer(lab, old, streaming) == len(lab.data_hosts) - 1, every=0.5)
    with concurrent.futures.ThreadPoolExecutor(1) as pool, connect(lab, old) as conn:
        conn.execute("CREATE TABLE IF NOT EXISTS bare (v int)")
        last, switching = time.monotonic(), pool.submit(control, lab, new, "switchover")
        with contextlib.suppress(psycopg.Error):
            while not switching.done():
                conn.execute("INSERT INTO bare VALUES (1)")
                last = time.monotonic()
                time.sleep(0.01)
        wait_for("a write", lambda: answer(lab, new, "INSERT INTO bare VALUES (1) RETURNING v"), every=0.025)
        seconds = time.monotonic() - last
        switching.result()
    return seconds


def outages(lab, count):
    """In seconds. The lab is of no other use afterwards."""
    primary = lab.group(lab.wait_redundant())["primary"]
    hosts = [primary, *(host for host in lab.data_hosts if host != primary)]
    lab.signal([int(pid) for host in lab.hosts for pid in lab.all_pids(host)])
    wait_for("the processes to end", lambda: not any(lab.all_pids(host) for host in lab.hosts))
    for host in hosts:
        start_by_hand(lab, host, "primary" if host == primary else "standby")
    return [outage(lab, hosts[number % 2], hosts[1 - number % 2]) for number in range(count)]
