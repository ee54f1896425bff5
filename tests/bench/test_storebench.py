"""The arithmetic and the tables of contrib/bench store."""

import types
import xml.dom.minidom

import pytest
import storebench
import storechart
import storetargets
from storetargets import Target

ABOUT = ["contrib/bench store --rounds 1", "2 cores"]


def result(ops, p50_us=None):
    return {"ops_per_s": float(ops), "p50_us": p50_us or 1e6 / ops, "p99_us": 2 * (p50_us or 1e6 / ops), "load_cpu": 0.1}


def rounds(*pairs, names=("plain", "tls")):
    """Rounds of two contestants, given as pairs of their ops/s; p50 is what one client would see."""
    return [dict(zip(names, map(result, pair))) for pair in pairs]


def test_a_ratio_is_taken_within_each_round():
    """The machine was twice as fast in the second round; medians of each alone would say 0.75."""
    assert storetargets.median_ratio(rounds((1000, 900), (2000, 1800), (1000, 900)), "tls", "plain", "ops_per_s") == pytest.approx(0.9)


def test_a_round_that_lacks_one_of_the_two_does_not_count():
    played = rounds((1000, 900), (1000, 900))
    del played[0]["plain"]
    assert storetargets.median_ratio(played, "tls", "plain", "ops_per_s") == pytest.approx(0.9)
    del played[1]["tls"]
    assert storetargets.median_ratio(played, "tls", "plain", "ops_per_s") is None


@pytest.mark.parametrize("key, how, limit, value, words, shown, verdict", [
    ("ops_per_s", "x", 1.5, 1.51, "ops/s at least 1.5 times that of etcd", "1.51", "met"),
    ("ops_per_s", "x", 1.5, 1.49, "ops/s at least 1.5 times that of etcd", "1.49", "MISSED"),
    ("p99_us", "x", 1, 1.01, "p99 at most that of etcd", "1.01", "MISSED"),
    ("p50_us", "x", 1.3, 1.29, "p50 at most 1.3 times that of etcd", "1.29", "met"),
    ("p50_us", "+", 150, 151, "p50 at most 0.15 ms above etcd", "+0.15 ms", "MISSED")])
def test_more_operations_are_better_and_less_time_is(key, how, limit, value, words, shown, verdict):
    assert storetargets.in_words(Target("insert", 1, "plain", "etcd", key, how, limit), value) == (words, shown, verdict)


def test_a_wish_is_never_missed():
    assert storetargets.in_words(Target("insert", 64, "plain", "etcd", "ops_per_s", "x", 3, True), 2.9)[2] == "not yet"


def test_targets_are_judged_at_their_number_of_clients_and_where_the_peer_took_part():
    played = rounds((2100, 1000), names=("plain", "etcd"))
    judged = storetargets.judge({"insert": {1: played, 64: played, 256: played}})
    assert [(t.clients, t.key, t.limit, value) for t, value in judged if t.key == "ops_per_s"] == [
        (1, "ops_per_s", 1, 2.1), (64, "ops_per_s", 2, 2.1), (256, "ops_per_s", 3, 2.1), (64, "ops_per_s", 3, 2.1)]
    assert not [t for t, _ in judged if t.peer != "etcd"]


def test_transactions_are_judged_against_synchronous_postgresql():
    played = rounds((600, 1000), names=("plain", "pg-sync"))
    judged = storetargets.judge({"update": {1: played, 16: played}})
    assert [(t.clients, storetargets.in_words(t, value)[2]) for t, value in judged] == [(1, "MISSED"), (16, "met")]


def test_what_tls_costs_is_judged_at_every_number_of_clients():
    judged = storetargets.judge({"insert": {1: rounds((1000, 840)), 16: rounds((1000, 860))}})
    assert [(t.clients, storetargets.in_words(t, value)[2]) for t, value in judged if t.key == "ops_per_s"] == [(1, "MISSED"), (16, "met")]


def test_the_table_says_what_the_store_is_worth():
    played = rounds((1500, 1000), names=("plain", "etcd"))
    played[0]["plain"]["load_cpu"] = 0.9
    assert storebench.rows("Written", {256: played, 1: rounds((900, 800))}) == [
        ["Written", "256 clients", "1 client"], ["the store", "1,500 (0.67, 1.3)!", "900 (1.1, 2.2)"],
        ["the store, TLS between nodes", "-", "800 (1.2, 2.5)"], ["etcd", "1,000 (1.0, 2.0)", "-"],
        ["the store : the store, TLS between nodes", "-", "1.12"], ["the store : etcd", "1.50", "-"]]


def test_targets_that_are_missed_are_named():
    judged = storetargets.judge({"insert": {256: rounds((1500, 1000), names=("plain", "etcd"))}})
    assert storebench.missed(judged) == ["insert, 256 clients, plain: ops/s at least 3 times that of etcd: 1.50"]
    assert storebench.missed(storetargets.judge({"insert": {256: rounds((3000, 1000), names=("plain", "etcd"))}})) == []
    assert storebench.missed([]) is None


def test_a_peer_that_is_missing_is_named():
    played = {"insert": {1: rounds((1500, 1000))}}
    assert storebench.absent(played, storebench.CONTESTANTS) == ["dqlite: no result", "etcd: no result"]


def test_what_was_saved_is_read_again(tmp_path):
    results = {"insert": {1: rounds((1000, 900)), 64: rounds((2000, 900))}}
    storebench.save(tmp_path / "runs.json", results, ABOUT)
    assert storebench.read_saved(tmp_path / "runs.json") == (results, ABOUT)


def test_the_chart_shows_each_rate_and_what_the_store_is_worth():
    results = {"insert": {1: rounds((1500, 1000), names=("plain", "etcd"))}, "select": {64: rounds((20000, 40000), names=("plain", "postgresql"))}}
    drawn = xml.dom.minidom.parseString(storechart.draw(results, "one < two"))
    words = [t.firstChild.data for t in drawn.getElementsByTagName("text")]
    assert {"1,500", "1,000", "1.5 × etcd", "20,000", "40,000", "0.5 × PostgreSQL", "one < two"} <= set(words)


def test_a_chart_of_one_contestant_and_one_kind_of_work_can_be_drawn():
    xml.dom.minidom.parseString(storechart.draw({"insert": {1: [{"plain": result(900)}, {}]}, "transaction": {}}, ""))


def test_a_contestant_that_died_is_left_out_and_the_others_go_on():
    def served(*_):
        return result(1000)

    def dead(*_):
        raise RuntimeError("n1.log has ended")
    alive, gone = (types.SimpleNamespace(name=name, works=("insert",), do=do) for name, do in (("etcd", served), ("plain", dead)))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(storebench, "try_load", lambda contestant, *_: contestant.do())
        assert storebench.play_round([gone, alive], "insert", 1, 1, 0) == {"etcd": result(1000)}
