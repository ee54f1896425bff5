"""MariaDB and MySQL: what a batch of binary logs contains, and what a recovery makes of it."""

import contextlib
import json
import os
import pathlib
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from backup_worker import now_ms, paused, wait_command
from dbd import CREATE, FAST, IMMEDIATE, STOP
from engine_users import mariadb_only
from lab import wait_for
from mysql_restores import VALUES, backed_up, connect, insert, program, restored, run, serve, take_copy
from node_backups import COPY, OLD, add_replica, make_dir, promote

both = pytest.mark.parametrize("user", ["mariadb", "mysql"], indirect=True)


def restic(repo, part, *words, cwd="/"):
    return subprocess.run(["restic", "--no-cache", "-r", repo.dir / "repository" / part, *words], user=repo.dir.owner(), cwd=cwd, check=True,
                          env={"RESTIC_PASSWORD": repo.repo["password"], "PATH": os.environ["PATH"]}, stdout=subprocess.PIPE).stdout


def manifests(repo, kind):
    found = json.loads(restic(repo, "logs", "snapshots", "--json", "--tag", "mha=" + kind))
    return sorted(({"id": s["id"], **dict(tag.split("=", 1) for tag in s["tags"])} for s in found), key=lambda m: int(m["serial"]))


def fetch(repo, batch):
    restic(repo, "logs", "restore", batch["id"], "--target", repo.dir / "logs" / batch["serial"])
    return sorted((repo.dir / "logs" / batch["serial"]).glob("[!.]*"), key=lambda path: path.suffix)


def open_log(n):
    return pathlib.Path(n.data, run(n, "SHOW BINARY LOGS")[-1])


def overwrite(path, text):
    """Damages the place at which the file has this text."""
    with open(path, "r+b") as f:
        f.seek(f.read().index(text))
        f.write(b"#" * len(text))


def between_seconds():
    time.sleep(1.05 - time.time() % 1)
    return now_ms()


@both
def test_a_round_neither_rotates_nor_rereads_the_open_log(user, node):
    n = node(1)
    repo, log = backed_up(n), open_log(n)
    run(n, "INSERT app.t VALUES (1, repeat('shipped', 300000))")
    repo.ship()
    overwrite(log, b"shippedshipped")
    insert(n, 2)
    assert not repo.ship()["needs_base"] and open_log(n) == log
    assert sum(path.stat().st_size for path in fetch(repo, manifests(repo, "logs")[-1])) < 1000
    assert not list(log.parent.glob("mha.part.*"))
    repo.summary["cursor"]["batches"] = 1000
    insert(n, 3)
    assert not repo.ship()["needs_base"], "a merge does without the damaged part"
    assert restored(repo, n) == [1, 2, 3]

    run(n, "INSERT app.t VALUES (4, 'not yet stored')")
    overwrite(log, b"not yet stored")
    assert repo.ship()["needs_base"] and open_log(n) != log


@both
def test_batches_of_whole_files_continue_and_can_be_restored_by_hand(user, node):
    """2f80b27 rotated the log in each round, and stored the closed file. Its base backups have no settings."""
    def store_closed_log(begin):
        log, last = open_log(n), manifests(repo, "logs")[-1]
        end = run(n, "FLUSH BINARY LOGS; SELECT @@" + ("gtid_binlog_state" if user.engine == "mariadb" else "gtid_executed"))[0]
        tags = {**last, "serial": int(last["serial"]) + 10, "at": now_ms(), "from": begin, "to": end.replace("\n", "").replace(",", ";")}
        restic(repo, "logs", "backup", log.name, *("--tag=%s=%s" % tag for tag in tags.items() if tag[0] != "id"), cwd=n.data)
        return tags["to"]

    n = node(1)
    repo = backed_up(n, "INSERT t (i) VALUES (1)")
    (base,), data = manifests(repo, "base"), repo.dir / "by-hand"
    restic(repo, "base", "restore", base["data"], "--target", data)
    (data / "mha.settings").unlink()
    old = json.loads(restic(repo, "base", "backup", "--json", ".", cwd=data).splitlines()[-1])["snapshot_id"]
    (old,) = (path.name for path in repo.snapshots("base") if path.name.startswith(old))
    restic(repo, "logs", "tag", "--remove", "data=" + base["data"], "--add", "data=" + old, base["id"])
    position = manifests(repo, "logs")[0]["from"]
    for i in (2, 3):
        insert(n, i)
        position = store_closed_log(position)
    for sql in ("DO 0", "DO 0", "FLUSH BINARY LOGS; FLUSH BINARY LOGS"):
        run(n, "INSERT app.t (i) SELECT max(i) + 1 FROM app.t;" + sql)
        assert not repo.ship()["needs_base"]
    assert restored(repo, n) == [1, 2, 3, 4, 5, 6]

    script, applied = b"", base["to"]
    for batch in manifests(repo, "logs"):
        reader = [program(n, "mysqlbinlog"), "--no-defaults", "--verify-binlog-checksum"]
        if user.engine == "mariadb":
            last = {gtid.split("-")[0]: gtid for gtid in sorted(applied.split(";"), key=lambda gtid: int(gtid.split("-")[2]))}
            reader += ["--skip-gtid-strict-mode", "--start-position=" + ",".join(last.values())]
        done = subprocess.run([*reader, *fetch(repo, batch)], capture_output=True, check=False)
        assert done.returncode == 0 and b"not closed properly" not in done.stdout, done.stderr
        script, applied = script + done.stdout, batch["to"]
    assert serve(n, data, script=script) == [1, 2, 3, 4, 5, 6]


@both
def test_long_and_backdated_statements_are_no_clock_steps(user, node):
    n = node(1)
    repo = backed_up(n)
    run(n, "SET timestamp = unix_timestamp() + 8 * 3600; INSERT app.t (i) VALUES (1)")
    began = now_ms()
    insert(n, 2)
    with connect(n) as conn, conn.cursor() as c:
        c.execute("DO get_lock('slow', 0)")
        with subprocess.Popen(["mariadb", "--no-defaults", "-S", conn.unix_socket, "-e", "INSERT app.t VALUES (4, get_lock('slow', 99))"]):
            wait_for("the statement", lambda: run(n, "SELECT 1 FROM information_schema.processlist WHERE state = 'User lock'"))
            target = between_seconds()
            run(n, "DO sleep(3); INSERT app.t (i) VALUES (3)")
            c.execute("DO release_lock('slow')")
    run(n, "SET timestamp = unix_timestamp() - 3600; INSERT app.t (i) VALUES (5)")
    repo.ship()
    assert began - 1000 < repo.run("restore", copy_id=COPY, target={"time": target})["commit_at"] <= target
    assert serve(n, take_copy(repo, n)) == [1, 2]


@mariadb_only
def test_only_the_rows_of_memory_tables_are_left_out(user, node):
    n = node(1).start_with("replicate_wild_ignore_table=app.t%").start_with("slave_skip_errors=all").start_with("slave_exec_mode=IDEMPOTENT")
    repo = backed_up(n, "INSERT t (i) VALUES (1);" + ";".join("CREATE TABLE %s ENGINE = MEMORY SELECT 1 AS i" % name for name in "mno"))
    run(n, "USE app; UPDATE m, t SET m.i = 2, t.i = 2; RENAME TABLE m TO moved; UPDATE moved SET i = 3; CREATE TABLE m SELECT 4 AS i;"
           "CREATE OR REPLACE TABLE n SELECT 5 AS i; INSERT n VALUES (6); TRUNCATE o; INSERT o VALUES (7); ALTER TABLE o ENGINE = InnoDB;"
           "DELETE FROM moved; INSERT moved VALUES (8)")
    repo.ship()
    assert restored(repo, n, "USE app;" + " UNION ".join("SELECT i FROM " + name for name in "tmno")) == [2, 4, 5, 6, 7]
    for sql, cause in (("SET sql_log_bin = 0; INSERT t (i) VALUES (9); SET sql_log_bin = 1; UPDATE t SET i = 10 WHERE i = 9", "find record"),
                       ("SET binlog_format = STATEMENT; INSERT t (i) SELECT i FROM moved", "MEMORY table app.moved"),
                       ("ALTER TABLE moved ENGINE = InnoDB", "MEMORY table app.moved")):
        name = repo.back_up()
        run(n, "USE app;" + sql)
        assert repo.ship()["needs_base"] == ("MEMORY" in cause)
        assert cause in repo.ask("restore", copy_id=COPY, target={"base": name}).get("error", "")


@both
def test_a_copy_gets_the_settings_of_its_backup_and_is_tried_with_its_own(user, node):
    n, other = node(1), node(2)
    needed = {"lower_case_table_names": "1", "innodb_page_size": "8K", "sql_mode": "ANSI_QUOTES"}
    if user.engine == "mariadb":
        keys = make_dir(n, "../keys") / "keys"
        keys.write_text("1;" + "ab" * 32)
        needed.update(plugin_load_add="file_key_management", file_key_management_filename=str(keys), innodb_encrypt_tables="ON")
    n.instance["settings"] = [*n.instance["settings"], *map("=".join, needed.items())]
    repo = backed_up(n.start_with("max_connections=77"))
    run(n, "ALTER TABLE App.T ADD v int; INSERT app.t (i) VALUES (1)")
    repo.ship()
    assert repo.run("restore", host=other.name, copy_id=COPY, copy=True)["settings"] == needed
    assert serve(other, take_copy(repo, other), options=["--%s=%s" % item for item in needed.items()]) == [1]
    other.start_with("default_time_zone=Nowhere")
    repo.run("drill", host=other.name)
    assert "Nowhere" in repo.ask("restore", host=other.name, copy_id=COPY, copy=True)["error"]


def import_table(n):
    """Gives app.imported the rows of app.t."""
    run(n, "CREATE TABLE app.imported LIKE app.t; ALTER TABLE app.imported DISCARD TABLESPACE")
    with connect(n) as conn:
        conn.query("FLUSH TABLES app.t FOR EXPORT")
        for suffix in (".ibd", ".cfg"):
            subprocess.run(["cp", "-p", "t" + suffix, "imported" + suffix], cwd=n.data + "/app", check=True)
    run(n, "ALTER TABLE app.imported import /* %s */ tablespace" % ("long enough to be compressed " * 10))


@both
def test_a_change_that_cannot_be_replayed_ends_the_range_until_the_next_base_backup(user, node):
    n, is_mariadb = node(1), user.engine == "mariadb"
    repo = backed_up(n, "SET GLOBAL log_bin_compress = ON; CREATE TABLE m (i int) ENGINE = MEMORY" if is_mariadb else "DO 0")
    run(n, "ALTER TABLE app.t ADD import int, ENGINE = InnoDB, COMMENT 'IMPORT TABLESPACE'; SET GLOBAL max_connections = 99")
    changes = [lambda: run(n, "INSTALL PLUGIN " + ("archive SONAME 'ha_archive'" if is_mariadb else "mysql_no_login SONAME 'mysql_no_login.so'")),
               lambda: import_table(n)]
    if is_mariadb:
        run(n, "ALTER TABLE app.m ENGINE = 'MEMORY'")
        changes.append(lambda: run(n, "ALTER TABLE app.m ENGINE = InnoDB"))
    for i, change in enumerate(changes):
        repo.ship()
        before = between_seconds()
        assert not repo.ship()["needs_base"]
        change()
        after = between_seconds()
        for value in (2 * i, 2 * i + 1):
            insert(n, value)
            repo.summary["cursor"]["batches"] = 1000
            assert repo.ship()["needs_base"] and before <= repo.summary["ranges"][i]["to"] < after
        repo.back_up()
        assert not repo.summary["needs_base"] and len(repo.summary["ranges"]) == i + 2
    assert restored(repo, n, "SELECT i FROM app.imported") == [0, 1]


@both
def test_idle_time_stays_restorable_when_the_next_primary_has_other_settings(user, node):
    n = node(1)
    repo = backed_up(n, "DO 0")
    insert(n, 1)
    repo.ship()
    idle = between_seconds()
    run(n, "SET GLOBAL div_precision_increment = 9")
    insert(n, 2)
    after = between_seconds()
    run(n, "FLUSH LOCAL BINARY LOGS")
    insert(n, 3)
    repo.summary = None  # as in the first round of a primary
    assert repo.ship()["needs_base"] and idle <= repo.summary["ranges"][0]["to"] < after
    assert restored(repo, n, "SELECT i FROM app.t", time=idle) == [1]


LARGE_ROW = "ALTER TABLE t ADD n int; INSERT t VALUES (1, repeat('x', 1 << 20), 0)"


def churn(megabytes):
    """Statements that write so much to the log. Each logs the only row of app.t twice, and counts in its column n."""
    return ";".join(["UPDATE app.t SET n = n + 1"] * (megabytes // 2))


@both
@pytest.mark.long
def test_temporary_tables_and_prepared_transactions_outlast_a_relay_log(user, node):
    n = node(1)
    repo = backed_up(n, LARGE_ROW + "; CREATE TABLE u (i int PRIMARY KEY)")
    with connect(n) as temporary, connect(n) as prepared:
        for sql in ("SET binlog_format = STATEMENT", "CREATE TEMPORARY TABLE app.tmp (i int)", "INSERT app.tmp VALUES (-1)"):
            temporary.query(sql)
        for sql in ("XA START 'x'", "INSERT app.u VALUES (-2)", "XA END 'x'", "XA PREPARE 'x'"):
            prepared.query(sql)
        run(n, churn(20))
        temporary.query("INSERT app.u SELECT i FROM app.tmp")
        temporary.query("DROP TABLE app.tmp")
        run(n, churn(20))
        prepared.query("XA COMMIT 'x'")
    repo.ship()
    assert restored(repo, n, "SELECT i FROM app.u UNION SELECT n FROM app.t ORDER BY 1") == [-2, -1, 20]


ZONE = "-09:30"
ORDERS = "CREATE TABLE orders (id serial, placed timestamp NOT NULL, stored_day date AS (DATE(placed)) STORED, day date AS (DATE(placed)), KEY (day))"
COUNTS = " UNION ALL ".join("SELECT count(*) FROM app.orders " + rows for rows in (
    "WHERE stored_day = '2026-03-02'", "FORCE INDEX (day) WHERE day = '2026-03-02'", "FORCE INDEX (day) WHERE day > '2026-01-01'"))


def add_orders(n, begin="BEGIN"):
    """Adds an order for each hour of a day, and moves them to the next."""
    hours = ",".join("('2026-03-01 %d:00')" % hour for hour in range(24))
    # The log has the zone only if the transaction's first statement uses it.
    run(n, begin + "; USE app; INSERT t (i) VALUES (1); INSERT orders (placed) VALUES %s; COMMIT" % hours)
    run(n, begin + "; USE app; INSERT t (i) VALUES (2); UPDATE orders SET placed = placed + INTERVAL 1 DAY; COMMIT")
    assert run(n, begin + ";" + COUNTS) == [24, 24, 24]


def restore_orders(repo, n, begin="BEGIN"):
    """Returns the restore's warning, and the result of COUNTS."""
    add_orders(n, begin)
    repo.ship()
    warning = repo.run("restore", copy_id=COPY).get("warning", "")
    return warning, serve(n, take_copy(repo, n), COUNTS, ["--default-time-zone=" + ZONE])


@both
@pytest.mark.parametrize("source", ["option", pytest.param("statement", marks=pytest.mark.long), pytest.param("environment", marks=pytest.mark.long)])
def test_logs_are_replayed_in_the_time_zone_of_the_source(user, node, source):
    n = node(1, lines=["environment: [TZ=Pacific/Marquesas]"] if source == "environment" else [])
    if source == "option":
        n.start_with("default_time_zone=" + ZONE)
    repo = backed_up(n, ORDERS + (";SET GLOBAL time_zone = '%s'" % ZONE if source == "statement" else ""))
    assert restore_orders(repo, n) == ("", [24, 24, 24])


@both
def test_logs_are_replayed_in_a_time_zone_that_was_set_after_the_base_backup(user, node):
    n = node(1)
    repo = backed_up(n, ORDERS)
    n.do(STOP, mode=FAST)
    promote(n.start_with("default_time_zone=" + ZONE), OLD)
    warning, counts = restore_orders(repo, n)
    assert counts == [24, 24, 24] and "default_time_zone has changed" in warning


@both
@pytest.mark.long
def test_a_named_zone_that_was_loaded_after_the_base_backup_reaches_a_copy_and_a_new_replica(user, node):
    n, name = node(1), "Pacific/Marquesas"
    repo = backed_up(n, ORDERS)
    run(n, "USE mysql; INSERT time_zone VALUES (1, 'N'); INSERT time_zone_name VALUES ('%s', 1);"
           "INSERT time_zone_transition_type VALUES (1, 0, -34200, 0, 'MART')" % name)
    run(n, "SET %s time_zone = '%s'" % ("PERSIST" if user.engine == "mysql" else "GLOBAL", name))
    assert restore_orders(repo, n)[1] == [24, 24, 24]
    assert repo.run("restore", copy_id=COPY, copy=True)["settings"] == {"default_time_zone": name}
    assert run(add_replica(user, node(2).start_with("default_time_zone=" + name), n, OLD), COUNTS) == [24, 24, 24]


@both
@pytest.mark.long
def test_the_system_zone_is_that_of_the_source_on_any_host(user, node):
    n, other = node(1), node(2, lines=["environment: [TZ=Pacific/Marquesas]"])
    repo = backed_up(n, ORDERS)
    add_orders(n)
    repo.ship()
    assert "this host has another time zone" in repo.run("restore", host=other.name, copy_id=COPY, copy=True)["warning"]
    assert serve(other, take_copy(repo, other), COUNTS) == [24, 24, 24]


@both
def test_a_restore_computes_generated_columns_in_the_zone_of_the_server_and_not_of_the_session(user, node):
    """docs/limits.md#session-time-zones. The last nine orders of the session's day are on the next day in UTC."""
    n = node(1).start_with("default_time_zone=+00:00")
    _, counts = restore_orders(backed_up(n, ORDERS), n, "SET time_zone = '%s'; BEGIN" % ZONE)
    assert counts == [24 if user.engine == "mariadb" else 15, 15, 24], "only MariaDB keeps the value of a stored column"


@mariadb_only
def test_events_that_could_reach_another_server_do_not_run_on_a_copy(user, node):
    n = node(1)
    repo = backed_up(n, "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1")
    assert "settings" not in repo.run("restore", copy_id=COPY, copy=True)
    user.connect(n).close()
    run(n, "INSTALL SONAME 'ha_federatedx'; CREATE TABLE app.far ENGINE = FEDERATED CONNECTION = 'mysql://app@127.0.0.1:%d/app/t'" % n.port)
    repo.back_up()
    assert repo.run("restore", copy_id=COPY, copy=True)["settings"] == {"event_scheduler": "OFF"}
    insert(n, 1)
    run(n, "ALTER TABLE app.t ADD u char(36) NOT NULL DEFAULT UUID()")
    repo.ship()
    warning = repo.run("restore", copy_id=COPY, copy=True, target={}, forced=True)["warning"]
    assert "has given other values" in warning and "they do not run" in warning, "one warning must not replace another"


@both
@pytest.mark.long
def test_a_clone_runs_no_events_and_no_channels_until_its_operator_says_so(user, node):
    def restart():
        n.do(STOP, mode=FAST)
        promote(n, OLD)
        wait_for("the events to be resumed", lambda: not os.path.exists(n.data + "/mha.events"))
        return run(n, "SELECT status FROM information_schema.events")

    n = node(1).start_with("event_scheduler=ON")
    n.do(CREATE)
    promote(n, OLD)
    channel = "MASTER 'far' TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'nobody', MASTER_PORT = %d" if user.engine == "mariadb" else \
        "REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_USER = 'nobody', SOURCE_PORT = %d FOR CHANNEL 'far'"
    run(n, "CREATE DATABASE app; CREATE EVENT app.e ON SCHEDULE EVERY 1 SECOND DO DO 1; CHANGE " + channel % n.port)
    next(pathlib.Path(n.dir).glob("**/server.cnf")).with_name("cloned").touch()
    assert restart() == ["DISABLED"]
    assert not run(n, "SELECT state FROM information_schema.processlist WHERE user = 'system user'")
    run(n, "ALTER EVENT app.e ENABLE")
    assert restart() == ["ENABLED"]


@both
@pytest.mark.parametrize("length", [1, 9000], ids=["row", "long_value"])
def test_a_damaged_page_fails_the_backup_or_its_check(user, node, length):
    n = node(1)
    repo = backed_up(n, "INSERT t VALUES (1, repeat('damage', %d))" % length)
    n.do(STOP, mode=FAST)
    promote(n, OLD)
    run(n, "CHECKSUM TABLE app.t")
    overwrite(n.data + "/app/t.ibd", b"damage")
    answer = repo.ask("base")
    if user.engine == "mariadb":
        assert "failed to copy datafile" in answer["error"]
        with spare_space(n, 5):
            assert "failed to copy datafile" in repo.ask("base")["error"]
        return
    repo.ship(base=answer["base"], requested=True)
    with spare_space(n, 5):
        assert '"app/t.ibd" is damaged' in repo.ask("drill")["error"]
    assert repo.ship()["refuted"][-1]["name"] == answer["base"]["name"]
    repo.back_up()
    assert "damaged" in repo.ask("drill")["error"]
    assert "broken" in manifests(repo, "check")[-1].values()


@contextlib.contextmanager
def spare_space(n, megabytes):
    """Gives the node's copies so much space beyond the reserve."""
    path = make_dir(n, n.data + ".set-aside") if not os.path.isdir(n.data + ".set-aside") else n.data + ".set-aside"
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%dm,mode=700,uid=%d" % (128 + megabytes, os.stat(path).st_uid), "none", path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", path], check=True)


@both
def test_binary_logs_on_another_disk_need_space_to_be_set_aside(user, node):
    def lacks_space_with(name):
        with open(logs / name, "wb") as sparse:
            sparse.truncate(2 << 30)
        return repo.run("access", summary=repo.summary).get("lacks")

    n = node(1)
    logs = make_dir(n, "logs")
    repo = backed_up(n.start_with("log_bin=%s/bin" % logs))
    with spare_space(n, 1000):
        assert not lacks_space_with("another.000000")
        assert lacks_space_with("bin.000000")


def is_checked_in_stream(repo, n):
    with spare_space(n, 5):
        assert "error" in repo.ask("drill")
    return repo.ship()["backups"][-1]["checked"]


@both
def test_without_space_pages_are_checked_in_the_stream_and_no_copy_is_staged(user, node):
    n = node(1)
    formats = ["ROW_FORMAT = REDUNDANT", "KEY_BLOCK_SIZE = 2", "PAGE_COMPRESSED = 1" if user.engine == "mariadb" else ""]
    repo = backed_up(n, "INSERT t VALUES (1, repeat('x', 99999));" + ";".join("CREATE TABLE f%d %s SELECT * FROM t" % f for f in enumerate(formats)))
    assert is_checked_in_stream(repo, n)
    with spare_space(n, -20):
        if user.engine == "mysql":
            assert "MySQL needs a temporary copy" in repo.ask("base")["error"]
            return
        name = repo.back_up()
    assert is_checked_in_stream(repo, n)
    run(n, "INSERT app.t (i) VALUES (2); CREATE TABLE app.plain ENGINE = MyISAM SELECT 1")
    repo.back_up()
    assert not is_checked_in_stream(repo, n)
    assert restored(repo, n, base=name) == [1, 2]


@both
@pytest.mark.long
def test_logs_that_are_larger_than_the_disk_are_replayed(user, node):
    n = node(1)
    repo = backed_up(n, LARGE_ROW)
    run(n, churn(400))
    target = between_seconds()
    insert(n, 0)
    repo.ship()
    with spare_space(n, 300):
        assert target - 5000 < repo.run("drill", target={"time": target})["commit_at"] <= target


@pytest.mark.parametrize("user", ["mysql"], indirect=True)
@pytest.mark.long
def test_a_node_without_the_programs_for_a_backup_says_so(user, node):
    n, other = node(1), node(2)
    repo, server = backed_up(n), make_dir(other, "bin") / "mysqld"
    server.write_text("#!/bin/sh\necho 'mysqld  Ver 8.0.40'\n")
    server.chmod(0o755)
    other.instance["bin_dir"] = str(server.parent)
    other.start_with("max_connections=50")
    if not run(n, "SELECT version()")[0].startswith("8.0."):
        answer = repo.ask("drill", host=other.name)
        assert answer["no_programs"] and "but 8.0 is installed" in answer["error"]
    server.unlink()
    assert repo.ask("drill", host=other.name)["no_programs"] and not repo.ship()["refuted"]


@both
def test_the_logs_of_a_crashed_server_are_shipped_without_its_other_files(user, node):
    n = node(1)
    repo, first = backed_up(n), open_log(n)
    run(n, "INSERT app.t (i) VALUES (1); FLUSH BINARY LOGS")
    insert(n, 2, 3)
    log = open_log(n)
    with connect(n) as conn, conn.cursor() as c:
        c.execute("SHOW BINLOG EVENTS IN %s", [log.name])
        committed = max(end for _, _, kind, _, end, _ in c if kind == "Xid")  # MariaDB may add a checkpoint
    n.do(STOP, mode=IMMEDIATE)
    log.write_bytes(log.read_bytes()[:committed - 6] + bytes(4096))
    log.with_suffix(".000099").touch()
    for name in (first.name, "binlog.index", "ibdata1", "mha.base"):
        os.unlink(os.path.join(n.data, name))
    assert not repo.ship(stopped=True)["needs_base"]
    assert restored(repo, n) == [1, 2]


@both
def test_a_replica_ships_what_it_has_not_applied(user, node):
    def write(value):
        run(p, "INSERT app.t VALUES (%d, repeat('x', 9000)), (-%d, repeat('y', 300000)); DELETE FROM app.t WHERE i < 0" % (value, value))
        run(p, "FLUSH BINARY LOGS; INSERT app.t (i) VALUES (%d); CREATE TABLE app.after%d (i int)" % (value + 1, value))
        wait_for("the relay log", lambda: subprocess.call(["grep", "-rqs", "--include=relay.*", "after%d" % value, r.data]) == 0)

    p = node(1)
    repo = backed_up(p)
    r = add_replica(user, node(2).start_with("max_relay_log_size=4096"), p, OLD)
    insert(p, 1)
    wait_for("the replica", lambda: run(r, VALUES) == [1])
    repo.follow(r.name)
    with connect(r) as conn, conn.cursor() as c:
        c.execute("LOCK TABLES app.t READ")
        write(2)
        assert not repo.ship(stopped=True, salvage=True)["needs_base"] and run(r, VALUES) == [1]
        assert restored(repo, r) == [1, 2, 3]
        write(4)
        r.do(STOP, mode=IMMEDIATE)
    repo.ship(stopped=True)
    assert restored(repo, r) == [1, 2, 3, 4, 5]


@pytest.mark.long
@pytest.mark.parametrize("user", ["mariadb"], indirect=True)
@pytest.mark.parametrize("has_commit", [True, False])
def test_a_repository_that_hangs_blocks_no_commit(user, node, has_commit):
    """mariadb-backup copies the tables of statistics while it blocks commits. If nothing waits for it, it may take longer."""
    n = node(1)
    repo = backed_up(n)
    rows = ",".join(f"('app', 'gone', {i}, repeat(md5({i}), 32768))" for i in range(200))  # 1 MB each
    run(n, "SET sql_log_bin = 0; INSERT mysql.column_stats (db_name, table_name, column_name, histogram) VALUES " + rows)

    def is_near_the_end():
        return any("locks for BACKUP STAGE BLOCK_COMMIT" in log.read_text() for log in pathlib.Path(n.data + ".set-aside").rglob("stream.log"))

    with spare_space(n, 50), ThreadPoolExecutor() as pool:
        backup = pool.submit(repo.ask, "base")
        restic = wait_command(repo.dir / "repository/base", "backup")
        wait_for("the last stage", is_near_the_end, every=0.01)
        with paused(restic):
            if has_commit:
                run(n, "SET lock_wait_timeout = 5; INSERT app.t (i) VALUES (1)")
            else:
                time.sleep(5)
        error = backup.result().get("error", "")
    assert "stopped to release its locks" in error if has_commit else not error
