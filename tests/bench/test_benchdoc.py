"""What contrib/bench writes into documents."""

import argparse
import sys
import types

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
from comparison import CONTROL, Runs

DOCUMENT = "before\n<!-- idle: written by contrib/bench -->\nold\n<!-- end of idle -->\nafter\n"


def test_a_result_takes_the_place_of_the_one_before(tmp_path):
    document = tmp_path / "doc.md"
    document.write_text(DOCUMENT)
    for text in ("first", "second\n"):
        benchdoc.write(str(document), "idle", text)
    assert document.read_text() == DOCUMENT.replace("old", "second")


def test_a_document_without_a_place_for_it_is_refused_before_anything_is_measured(tmp_path):
    document = tmp_path / "doc.md"
    document.write_text(DOCUMENT)
    benchdoc.check([str(document)], "idle")
    with pytest.raises(SystemExit, match="has no section"):
        benchdoc.check([str(document)], "vip")


def steady(figures):
    """Two rounds of {name: {figure: value}} without noise."""
    first = next(iter(figures))
    return Runs(first, [{**figures, CONTROL: figures[first]}] * 2)


def test_peers_are_published_and_a_baseline_is_only_judged():
    contestants = [peersbench.CONTESTANTS[0], peersbench.CONTESTANTS[3], peersbench.Ours("baseline", "old")]
    runs = steady({c.name: {"switchover": seconds} for c, seconds in zip(contestants, (0.5, 2, 0.25))})
    result = peersbench.report(runs, {c.name: 0 for c in contestants}, contestants)
    assert result.tables[0][1:] == [["switchover", "0.50 (0.50-0.50)", "2.00 (2.00-2.00)", "4.00 (noise 0 %)"]]
    assert result.tables[1][0][1:] == ["mha4rdb", "old", "ratio to mha4rdb"]
    assert result.missed == ["switchover: 4.00 (noise 0 %) instead of 7 times as fast as Patroni with its lowest timers",
                             "switchover: 2.00 (noise 0 %) times the baseline's outage"]


def test_a_target_that_is_missed_is_named():
    def missed(*sizes):
        return idlebench.missed(Runs("mha4rdb", [{"mha4rdb": {("other", "pss"): pss}} for pss in sizes]))

    assert missed(20, 90, 29) == []
    assert missed(30.1, 1, 31) == ["another node, memory, PSS, MiB: 30.10 instead of 30.00"]


def test_many_groups_take_half_of_the_baseline_and_grow_linearly():
    def missed(baseline, large):
        cpu = {"100": 2, "control": 2, "300": large, "baseline": baseline}
        return scalebench.missed(scalebench.Runs("100", [{name: {"cpu": value} for name, value in cpu.items()}] * 3), ["100", "300"])

    assert missed(4.1, 5.9) == []
    assert [text.partition(":")[0] for text in missed(3.9, 6.1)] == ["100 groups", "300 groups"]


def test_incomplete_runs_and_our_long_outages_and_lost_rows_are_missed_targets():
    ours = peersbench.OURS
    runs = Runs(ours, [{ours: {"switchover": 0.3}, CONTROL: {"switchover": 3.5}, "patroni": {"host-crash": 30}}], ["incomplete"])
    assert peersbench.missed(runs, {ours: 2, "patroni": 2}) == [
        "incomplete", "mha4rdb, switchover: 3.50 instead of 3 s", "mha4rdb: 2 acknowledged rows lost"]


def test_two_owners_are_a_missed_target_of_ours_alone():
    ours, theirs = vipbench.CONTESTANTS[0], vipbench.CONTESTANTS[2]
    results = {ours.name: {"host-crash": [(1.4, 0.0)], "kill": [(1.4, 0.0), (1.5, 0.25)]}, theirs.name: {"kill": [(3.0, 5.0)]}}
    assert vipbench.missed(results, [ours, theirs]) == [
        ours.title + ", all processes killed, host up: two owners for 0.25 s", ours.title + ", all processes frozen (SIGSTOP): no result"]
    assert vipbench.missed(results, [theirs]) is None


def test_a_store_in_an_application_is_held_to_its_targets():
    run = {"open": 37, "create": 50, "later mean": 0.5, "later median": 0.4, "memory": 19}
    others = {"sqlite": run, "baseline": {"open": 150, "create": 210}}
    assert embeddedbench.missed(steady({"mha": run, **others})) == []
    assert embeddedbench.missed(steady({"mha": {**run, "create": 63, "later mean": 0.6, "memory": 21}, **others})) == [
        "memory, MB: 21.00 instead of 20", "later commits, mean against SQLite: 1.20 instead of 1",
        "open a new store against baseline: 0.30 instead of 0.25"]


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


def options(tmp_path):
    """As contrib/bench makes them."""
    document = tmp_path / "doc.md"
    document.write_text(DOCUMENT)
    return argparse.Namespace(bench="idle", run=None, write=[str(document)], baseline="/old", seconds=2, only=None, at_once=3)


RESULT = benchdoc.Result("Medians.", [[["", "a"], ["b", 1]], [["details"], [2]]], ["new"])


def test_the_page_gets_the_first_table_and_the_list_gets_the_missed_targets(tmp_path):
    args, targets = options(tmp_path), tmp_path / "targets.md"
    listed = "- `idle`: old\n- `scale`: kept\n".join(benchdoc.marks("missed"))
    targets.write_text(listed)
    args.write.append(str(targets))
    assert benchdoc.run(lambda _: RESULT, args) == ["new"]
    head, *lines = (tmp_path / "doc.md").read_text().splitlines()[2:-2]
    assert head.startswith("`contrib/bench idle --seconds 2 --at-once 3`: ") and head.endswith(". Medians.")
    assert lines == ["", "|  | a |", "| --- | --: |", "| b | 1 |"]
    assert benchdoc.run(lambda _: RESULT._replace(missed=None), args) == []
    assert targets.read_text() == listed.replace("old", "new")


def test_a_failure_to_write_loses_neither_the_results_nor_the_page(tmp_path, capsys):
    args = options(tmp_path)
    (tmp_path / "doc.md.new").mkdir()
    with pytest.raises(OSError):
        benchdoc.run(lambda _: RESULT, args)
    assert {"| b | 1 |", "| 2 |", "Missed: new."} <= set(capsys.readouterr().out.splitlines())
    assert (tmp_path / "doc.md").read_text() == DOCUMENT


def test_who_has_measured_nothing_leaves_the_document_as_it_was(tmp_path):
    args = options(tmp_path)
    with pytest.raises(SystemExit, match="nobody has a result"):
        benchdoc.run(lambda _: RESULT._replace(tables=[[["only a head"]]]), args)
    with pytest.raises(SystemExit, match="none of the published figures"):
        benchdoc.run(lambda _: RESULT._replace(tables=[[["only a head"]], *RESULT.tables]), args)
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
