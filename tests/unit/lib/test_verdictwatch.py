"""The chaos tests' check of the health verdict finds a wrong one."""

from verdictwatch import Sample, false_oks

ACKS = [0.0, 1.0, 11.0, 11.1]  # an outage from 1 to 11


def sample(asked, status, took=0.1):
    return Sample("n1", asked, asked + took, status, [])


def test_ok_in_a_long_outage_is_a_violation():
    assert false_oks([sample(6.5, "down"), sample(7, "ok")], ACKS, "store") == ["n1 reported ok 6.0 s into an outage of store that lasted 10.0 s"]


def test_ok_before_the_outage_could_be_detected_or_at_its_end_is_none():
    assert false_oks([sample(5.9, "ok"), sample(7, "degraded"), sample(8, "ok", took=3), sample(10.5, "ok")], ACKS, "store") == []
