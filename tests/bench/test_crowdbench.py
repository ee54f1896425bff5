"""What contrib/bench connections says."""

import base64

import crowdbench

SERVED = {"clients": 1000, "served": 1000, "over_tls": 1000, "with_password": 1000, "first_ms": 9.0, "median_ms": 700.0, "last_ms": 1500.0,
          "load_cpu_s": 1.5, "error": ""}
REFUSED = dict(SERVED, served=999, error="too many connections\n")


def test_idle_connections_must_be_cheap_and_all_there():
    assert "65 MB for them, 66.6 kB each: met" in crowdbench.idle_in_words(dict(SERVED, mb=65))
    assert "MISSED" in crowdbench.idle_in_words(dict(SERVED, mb=201))
    assert "999 of 1000 were served; the first that was not: too many connections\n" in crowdbench.idle_in_words(dict(REFUSED, mb=65))
    assert "MISSED" in crowdbench.idle_in_words(dict(REFUSED, mb=65))


def test_a_crowd_must_be_served_as_a_whole_over_tls():
    assert "1000 over TLS, 1000 asked for a password: met" in crowdbench.crowd_in_words(SERVED)
    assert "MISSED" in crowdbench.crowd_in_words(REFUSED)
    assert "MISSED" in crowdbench.crowd_in_words(dict(SERVED, over_tls=0))


def test_a_verifier_is_what_rfc_7677_says():
    """Its example, with its salt and number of iterations."""
    made = crowdbench.verifier("pencil", base64.b64decode("W22ZaJ0SNY7soEsUEjb6gQ=="), 4096)
    assert made == ("SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$"
                    "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=")
