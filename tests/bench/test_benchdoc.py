"""What contrib/bench writes into documents, and the bars that it draws."""

import argparse
import math
import sys
import types
import xml.dom.minidom

import barchart
import benchdoc
import comparison
import embeddedbench
import idlebench
import loadedbench
import overheadbench
import peersbench
import pytest
import resetbench
import scalebench
import switchoverbench
import vipbench

DOCUMENT = "before\n<!-- idle: written by contrib/bench -->\nold\n<!-- end of idle -->\nafter\n"


def test_a_result_takes_the_place_of_the_one_before(tmp_path):
    document = tmp_path / "doc.md"
    document.write_text(DOCUMENT)
    for text in ("first", "second\n"):
        benchdoc.write([str(document)], "idle", text)
    assert document.read_text() == DOCUMENT.replace("old", "second")


def test_a_document_without_a_place_for_it_is_refused_before_anything_is_measured(tmp_path):
    document = tmp_path / "doc.md"
    document.write_text(DOCUMENT)
    benchdoc.check([str(document)], "idle")
    with pytest.raises(SystemExit, match="has no section"):
        benchdoc.check([str(document)], "vip")


def test_ratios_are_taken_to_the_first_contestant():
    ours, theirs = peersbench.CONTESTANTS[0], peersbench.CONTESTANTS[2]
    results = {ours.name: {"host-crash": [(1.0, 0), (2.0, 0), (1.5, 0)]}, theirs.name: {"host-crash": [(30.0, 2), (33.0, 1)]}}
    head, row, lost = peersbench.rows(results, [ours, theirs], ["host-crash"])
    assert head[1:] == [ours.title, theirs.title]
    assert row == ["host dies", "1.50 (1.00-2.00)", "31.50 (30.00-33.00), 21 x"]
    assert lost[1:] == [0, 3]
    assert peersbench.cell([(0.8, 0)], 1.36) == "0.80, 0.6 x"


NODE = {"pss": 20.0, "alone": 30.0, "cpu": 0.5}


def test_a_target_that_is_missed_is_named():
    assert idlebench.missed({"primary": NODE, "other": NODE}) == []
    assert idlebench.missed({"primary": dict(NODE, cpu=2.5), "other": dict(NODE, pss=30.1)}) == [
        "the primary's node, CPU, % of a core: 2.50 instead of 2", "another node, memory, PSS, MiB: 30.10 instead of 30"]


def test_the_controller_and_its_store_share_one_target():
    assert scalebench.missed({100: {"control_cpu": 3.0, "store_cpu": 1.9, "cpu": 4.9}}) == []
    assert scalebench.missed({100: {"control_cpu": 4.9, "store_cpu": 0.5, "cpu": 5.4}}) == [
        "100 groups, control process and store, % of a core: 5.40 instead of 5"]
    assert scalebench.missed({10: {"cpu": 50}}) is None


def test_long_outages_lost_rows_and_faults_without_a_result_are_missed_targets_of_ours_alone():
    ours, theirs = peersbench.CONTESTANTS[0], peersbench.CONTESTANTS[2]
    results = {ours.name: {"switchover": [(0.3, 0), (3.5, 0)], "host-crash": [(1.0, 2)]}, theirs.name: {"host-crash": [(30.0, 2)]}}
    assert peersbench.missed(results, [ours, theirs], ["switchover", "host-crash", "host-cut"]) == [
        ours.title + ", switchover: 3.50 instead of 3 s", ours.title + ", host dies: 2 acknowledged rows lost",
        ours.title + ", host cut off: no result instead of 3 s"]
    assert peersbench.missed(results, [theirs], ["host-crash"]) is None


def test_two_owners_are_a_missed_target_of_ours_alone():
    ours, theirs = vipbench.CONTESTANTS[0], vipbench.CONTESTANTS[2]
    results = {ours.name: {"host-crash": [(1.4, 0.0)], "kill": [(1.4, 0.0), (1.5, 0.25)]}, theirs.name: {"kill": [(3.0, 5.0)]}}
    assert vipbench.missed(results, [ours, theirs]) == [
        ours.title + ", all processes killed, host up: two owners for 0.25 s", ours.title + ", all processes frozen (SIGSTOP): no result"]
    assert vipbench.missed(results, [theirs]) is None
    texts = texts_of(vipbench.draw(results, [ours, theirs], "about"))
    assert {"host dies: until the next owner answers", "5", "0"} <= texts


def test_a_store_in_an_application_is_held_to_its_targets():
    run = {"open_us": 150000, "p50_us": 500, "p99_us": 5000, "idle_kb": 1024, "kb": 20 * 1024}
    assert embeddedbench.missed({"mha": [run], "dqlite": [run]}) == []
    assert embeddedbench.missed({"mha": [dict(run, open_us=151000, p50_us=600, kb=21 * 1024)], "dqlite": [run]}) == [
        "open, ms: 151.00 instead of 150", "commit against dqlite: 1.20 instead of 1.15", "memory after the commits, MB: 21.00 instead of 20"]


def test_errors_count_from_the_crash_and_the_target_from_the_move_of_the_vip():
    ours = types.SimpleNamespace(crashed=10, moved=11.5, resets=[11.6], counts={"idle": 2, "JDBC": 1}, errors={"idle": [11.6, 11.8], "JDBC": [12.25]})
    theirs = types.SimpleNamespace(crashed=50, moved=None, resets=[65], counts={"idle": 3}, errors={"idle": [65]})
    assert [row[1:] for row in resetbench.rows({"ours": ours, "theirs": theirs})] == [
        ["ours", "theirs"], ["1.70 (1.80)", "2 of 3 still waiting"], ["2.25 (2.25)", "-"], ["3 of 3", "1 of 3"], ["0.10", "-"], ["0.75", "-"]]
    assert resetbench.missed("ours", ours) == ["ours: 1 clients had no error within 0.5 s of the VIP's move"]
    ours.errors["JDBC"] = []
    assert resetbench.missed("ours", ours)
    ours.errors["JDBC"] = [11.9]
    assert resetbench.missed("ours", ours) == []
    assert resetbench.missed("ours", None) == ["ours: no result"]


@pytest.mark.parametrize("change, count", [({}, 0), ({"failed": 1}, 1), ({"slowest_s": 1.0}, 1), ({"aborted": 1}, 1), ({"lost": 1}, 1)])
def test_each_error_at_a_switchover_is_a_missed_target(change, count):
    seen = types.SimpleNamespace(**{"operations": 3, "failed": 0, "slowest_s": 0.9, "aborted": 0, "lost": 0, **change})
    assert len(switchoverbench.missed(seen, seen)) == count


def test_a_large_database_must_switch_over_quickly_and_lose_nothing():
    assert loadedbench.missed("MySQL", types.SimpleNamespace(trials=[(0.5, 2, 8)], rewinds=None, lost=0)) == []
    assert loadedbench.missed("MySQL", types.SimpleNamespace(trials=[(1.5, 2, 20)], rewinds=None, lost=3)) == [
        "MySQL: switchover outage 1.50 instead of 1 s", "MySQL: return of the old primary 20.0 instead of 8.6 s", "MySQL: 3 acknowledged rows lost"]
    assert loadedbench.missed("MySQL", None) == ["MySQL: no result"]


def runs_against_100_by_hand(figure, values):
    values = {"by hand": 100, comparison.CONTROL: 100, **values}
    return comparison.Runs("by hand", [{name: {figure: value} for name, value in values.items()}] * 3)


@pytest.mark.parametrize("seconds, count", [(119, 0), (121, 1)])
def test_a_rewind_is_held_to_the_time_by_hand(seconds, count):
    runs = runs_against_100_by_hand(loadedbench.SYNCHRONOUS, {"managed": seconds})
    assert len(loadedbench.missed("PostgreSQL", types.SimpleNamespace(trials=[(0.5, 2, 8)], rewinds=runs, lost=0))) == count


def test_a_managed_pair_is_held_to_the_rate_of_a_handmade_one():
    runs = runs_against_100_by_hand((16, overheadbench.RATE), {"managed": 96, "with backups": 96})
    assert overheadbench.report({"MySQL": (runs, ([0.1], [1.5], [0.3, 0.4, 2]))}).missed == [
        "MySQL, 16 clients, managed: 0.960 instead of 0.97", "MySQL: longest commit at a replica's return 1.50 instead of 1 s"]


def test_every_bench_can_be_drawn():
    idle = {"primary": NODE, "other": NODE}
    assert "60.0" in texts_of(idlebench.draw({"mha4rdb": idle, "patroni": dict(idle, other=dict(NODE, pss=60.0))}, {"mha4rdb": "ours", "patroni": "P"}, "about"))
    scale = {"cpu": 0.0, "step_us": 7.0, "failover_s": 0.02, "host_s": 1.5}
    assert {"1 group", "100 groups", "0"} <= texts_of(scalebench.draw({1: scale, 100: dict(scale, cpu=5)}, "about"))
    run = {"open_us": 2000, "p50_us": 500, "p99_us": 5000, "idle_kb": 1024, "kb": 2048}
    assert {"Open, ms", "500", "2"} <= texts_of(embeddedbench.draw({name: [run] for name, _ in embeddedbench.CONTESTANTS}, "about"))


def options(tmp_path):
    """As contrib/bench makes them."""
    document = tmp_path / "doc.md"
    document.write_text(DOCUMENT)
    return argparse.Namespace(bench="idle", run=None, write=[str(document)], svg=str(tmp_path / "img" / "idle.svg"), seconds=2, only=None, at_once=3)


def test_a_new_result_reaches_the_summary_and_the_list_of_missed_targets(tmp_path):
    args, page = options(tmp_path), tmp_path / "doc.md"
    missed = "- `idle`: old\n- `scale`: kept\n"
    page.write_text("\n\n".join(["".join(benchdoc.marks("summary")), DOCUMENT, missed.join(benchdoc.marks("missed"))]))
    rows = [["", "Patroni 4", "mha4rdb `default`"], ["the primary's node, CPU, % of a core", "1.5", "2.5 (2-3)"]]
    benchdoc.run(lambda _: benchdoc.Result("", [rows], ["new"], None), args)
    text = page.read_text()
    assert "% of a core](#idle-resource-use) | 2.5 | 1.5 | Patroni |" in text and "MiB](#idle-resource-use) | - | - |" in text
    assert missed.replace("old", "new").join(benchdoc.marks("missed")) in text and "Missed" not in text


def test_a_section_says_what_was_run_and_what_was_missed(tmp_path):
    args = options(tmp_path)
    result = benchdoc.Result("Medians.", [[["", "a"], ["b", 1]]], ["b: 1 instead of 0"], lambda about: "<svg>%s</svg>" % about)
    assert benchdoc.run(lambda _: result, args) == ["b: 1 instead of 0"]
    head, empty, *lines = (tmp_path / "doc.md").read_text().splitlines()[2:-2]
    assert head.startswith("`contrib/bench idle --seconds 2 --at-once 3`: ") and head.endswith(". Medians.") and empty == ""
    assert lines == ["|  | a |", "| --- | --: |", "| b | 1 |", "", "Missed: b: 1 instead of 0."]
    assert "initial load average" in (tmp_path / "img" / "idle.svg").read_text()
    assert benchdoc.run(lambda _: result._replace(missed=None), args) == []
    assert "issed" not in (tmp_path / "doc.md").read_text()


def test_who_has_measured_nothing_leaves_the_document_as_it_was(tmp_path):
    args = options(tmp_path)
    with pytest.raises(SystemExit, match="nobody has a result"):
        benchdoc.run(lambda _: benchdoc.Result("", [[["only a head"]]], [], None), args)
    with pytest.raises(ValueError, match="nothing to draw"):
        benchdoc.run(lambda _: benchdoc.Result("", [[["head"], ["-"]]], [], lambda about: barchart.draw("T", "s", [("host dies", [])], about)), args)
    assert (tmp_path / "doc.md").read_text() == DOCUMENT


def test_a_bench_that_fails_takes_nothing_from_the_next(capsys):
    begun = []

    def fails():
        raise RuntimeError("no host")

    def complains():
        sys.exit("bench: not built")

    def works():
        begun.append(1)
        return ["b: 2 instead of 1"]
    assert not benchdoc.run_each({"idle": fails, "vip": complains, "store": works})
    assert capsys.readouterr().out.splitlines()[-6:] == ["idle           0 s", "vip            0 s", "store          0 s", "FAILED idle: no host",
                                                         "FAILED vip: bench: not built", "MISSED store: b: 2 instead of 1"]
    assert benchdoc.run_each({"store": lambda: []})


def test_a_signal_ends_all_of_them():
    with pytest.raises(SystemExit):
        benchdoc.run_each({"idle": lambda: sys.exit(143)})


def texts_of(svg):
    return {node.firstChild.data for node in xml.dom.minidom.parseString(svg).getElementsByTagName("text")}


def test_the_chart_is_xml_and_shows_every_value():
    svg = barchart.draw("T", "s", [("host dies", [("ours & theirs", 1.5), ("other", 33.0), ("third", math.inf), ("fourth", 0.0)])], "about")
    assert {"1.5", "33.0", "never", "0", "ours & theirs"} <= texts_of(svg)
