"""A replica whose settings differ from the primary's is reported, and only a planned switchover refuses for it."""

import os
import pathlib
import re
import signal
import subprocess

from lab import MYSQL, gauss_home, wait_for
from scenario import SIMULATED, scenario
from verification import shell

THREE = ("three",)
ARBITER = ("arbiter",)
FILES = ("postgresql", *SIMULATED)


def findings(group):
    return [(reason["node"], reason["text"]) for reason in group.group().get("health", {}).get("reasons", []) if reason["code"] == "settings_differ"]


def wait_differences(group, **expected):
    """{node: the texts that its findings have}. Other nodes have none."""
    seen = []

    def check():
        seen[:] = findings(group)
        texts = {node: " ".join(text for other, text in seen if other == node) for node, _ in seen}
        return set(texts) == set(expected) and all(part in texts[node] for node, parts in expected.items() for part in parts)
    try:
        wait_for("the differences", check, every=0.3)
    except AssertionError as late:
        raise AssertionError("%s; found: %r" % (late, seen)) from late
    return " ".join(text for _, text in seen)


def edit_file(group, host, name, value):
    group.edit_setting(host, name, value)
    if group.engine in SIMULATED and not gauss_home(group.engine):  # only its own tools make the simulator read postgresql.conf
        tools = re.search(r"^    bin_dir: (\S+)", pathlib.Path(group.dir, host, "node.yaml").read_text(), re.M)[1]
        program = os.path.join(tools, group.pick(opengauss="gs_ctl", vastbase="vb_ctl"))
        subprocess.run([program, "reload", "-D", group.data_dir(host)], user="postgres", group="postgres", cwd="/", check=True)


def change(group, host, name, value, afterwards="DEFAULT"):
    """On one server, until the row ends."""
    if group.is_mysql:
        group.admin_sql(host, "SET GLOBAL %s = %s" % (name, value))
        group.cleanup.callback(group.admin_sql, host, "SET GLOBAL %s = %s" % (name, afterwards))
    else:
        edit_file(group, host, name, value)
        group.cleanup.callback(edit_file, group, host, name, afterwards)


def change_timeout(group, host):
    """One that mha-dbd's own sessions override. Returns the texts of its finding."""
    name, value, shown = group.pick(postgresql=("statement_timeout", "300000", "'5min'"), mysql=("wait_timeout", "7777", "'7777'"))
    change(group, host, name, value)
    return name, shown


def restart_node(group, host, new):
    """With `new` in place of the start of its instance's settings in node.yaml."""
    old = '\n    settings: ["%s' % group.pick(postgresql="shared", mysql="innodb")
    group.signal(group.pids(host, "mhad")[0], signal.SIGTERM)
    wait_for("the node to stop", lambda: not group.all_pids(host))
    path = pathlib.Path(group.dir, host, "node.yaml")
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, "\n    " + new + old.partition("[")[2], 1))
    group.start(host)
    group.recover()


def switch_over(group, to, *options):
    return shell(group, "-y", "group", "switchover", "main", "--to", to, *options, check=False)


@scenario(layouts=THREE, short=("postgresql-three", "mariadb-three"))
def test_a_change_on_the_primary_refuses_a_switchover_until_it_is_forced(group):
    one, other = group.replicas
    texts = change_timeout(group, group.first)
    refused = switch_over(group, one)  # before the primary has reported the change
    assert refused.returncode != 0 and texts[0] in refused.stderr and "--force" in refused.stderr, refused
    wait_differences(group, **{one: [*texts, group.first], other: texts})
    assert group.group()["health"]["status"] == "degraded" and group.group()["health"]["failures_tolerated"] == 1
    refused = shell(group, "-y", "node", "maintenance", "on", group.first, check=False)
    assert refused.returncode == 5 and texts[0] in refused.stderr, refused
    assert group.primary() == group.first
    for host in group.replicas:
        change_timeout(group, host)
    wait_differences(group)

    change(group, one, *group.pick(postgresql=("bytea_output", "escape"), mysql=("div_precision_increment", "9")))
    wait_differences(group, **{one: [group.pick(postgresql="'escape'", mysql="'9'")]})
    forced = switch_over(group, one, "--force")
    assert forced.returncode == 0, forced
    wait_for("the old primary to differ", lambda: {node for node, _ in findings(group)} == {group.first, other}, every=0.3)
    group.wait_redundant()


@scenario(layouts=ARBITER)
def test_a_failover_does_not_wait_for_equal_settings(group):
    replica, = group.replicas
    wait_differences(group, **{replica: change_timeout(group, replica)})
    group.crash(group.first)
    group.wait_writable()
    assert group.wait_primary(not_this=group.first) == replica
    group.recover()


@scenario(layouts=THREE)
def test_only_what_clients_notice_counts(group):
    """The second replica's finding shows that the first one has been compared too."""
    tuned, other = group.replicas
    for name, value in group.pick(postgresql=[("work_mem", "'9MB'"), ("random_page_cost", "1.5"), ("log_min_duration_statement", "77")],
                                  mysql=[("sort_buffer_size", "524288"), ("long_query_time", "7"), ("innodb_io_capacity", "321")]):
        change(group, tuned, name, value)
    if not group.is_mysql:
        change(group, group.first, "lock_timeout", "'1min'")
        change(group, tuned, "lock_timeout", "60000")
        change(group, other, "lock_timeout", "'60s'")
    texts = change_timeout(group, other)
    assert "lock_timeout" not in wait_differences(group, **{other: texts})
    done = shell(group, "-y", "group", "switchover", "main", check=False)
    assert done.returncode == 0 and group.primary() == tuned, done


@scenario(layouts=ARBITER, empty={tuple(MYSQL): "the server reads no file of the user"})
def test_an_included_file_and_an_applications_secret(group):
    replica, = group.replicas
    path = pathlib.Path(group.data_dir(replica), "site.conf")
    path.write_text("app.signing_key = 'hush-hush'\nDateStyle = 'SQL, DMY'\n")
    os.chmod(path, 0o644)
    if group.engine in SIMULATED:  # the simulator follows no include
        change(group, replica, "datestyle", "'SQL, DMY'")
        change(group, replica, "app.signing_key", "'hush-hush'")
    else:
        change(group, replica, "include", "'site.conf'")
    assert "hush" not in wait_differences(group, **{replica: ["app.signing_key", "DateStyle", "'SQL, DMY'"]})


@scenario(layouts=THREE, empty={SIMULATED: "it has no group configuration"}, spoils=True)
def test_what_the_configuration_orders_or_a_restart_awaits_is_no_difference(group):
    one, other = group.replicas
    by_node, by_role, at_start = group.pick(postgresql=("bytea_output=escape", "lock_timeout=9s", "track_commit_timestamp=on"),
                                            mysql=("div_precision_increment=7", "lock_wait_timeout=99", "ft_min_word_len=2"))
    shell(group, "-y", "group", "edit-config", "main", "--set", f"{one}:{by_node}", "--set", f"replica:{by_role}", "--set", at_start)
    shell(group, "-y", "group", "restart", "main", one)
    group.wait_redundant()
    said = wait_differences(group, **{other: change_timeout(group, other)})
    assert not any(setting.partition("=")[0] in said for setting in (by_node, by_role, at_start))
    assert switch_over(group, one).returncode == 0


@scenario(layouts=ARBITER, spoils=True)
def test_settings_of_one_node_yaml(group):
    replica, = group.replicas
    line, name = group.pick(postgresql=("xmlbinary = hex", "xmlbinary"), mysql=("sql_mode=ANSI_QUOTES", "sql_mode"))
    restart_node(group, replica, 'settings: ["%s", ' % line)
    wait_differences(group, **{replica: [name]})


@scenario(layouts=ARBITER, empty={FILES: "initdb writes the zone into postgresql.conf"}, spoils=True)
def test_system_time_zones_with_one_abbreviation(group):
    replica, = group.replicas
    restart_node(group, replica, 'environment: ["TZ=UTC-8"]\n    settings: [')
    shell(group, "-y", "group", "restart", "main", replica)
    wait_differences(group, **{replica: ["time_zone", "UTC+08:00", "TZ"]})


@scenario(layouts=THREE)
def test_a_healthy_group_is_silent_through_its_operations(group):
    def is_silent_until_compared():
        """A difference on purpose shows that the comparison has caught up."""
        marked = next(host for host in group.data_hosts if host != group.primary())
        name, value = group.pick(postgresql=("xmloption", "document"), mysql=("default_week_format", "3"))
        change(group, marked, name, value)

        def check():
            found = findings(group)
            assert all(name in text for _, text in found), found
            return found
        wait_for("the comparison", check)
        change(group, marked, name, "DEFAULT")
        wait_differences(group)
    assert switch_over(group, group.replicas[0]).returncode == 0
    group.wait_redundant()
    is_silent_until_compared()
    group.crash(group.primary())
    group.wait_writable()
    group.recover()
    is_silent_until_compared()
    shell(group, "-y", "group", "restart", "main")
    group.wait_redundant()
    is_silent_until_compared()
