"""Whole clusters with the double of openGauss or Vastbase: the promises of failover are the same as with PostgreSQL."""

import pytest

from faults import BY_NAME, trial
from lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.mark.parametrize("engine,faults", [("opengauss", ["host-crash", "postmaster-kill", "switchover", "host-cut"]), ("vastbase", ["host-crash"])])
def test_no_acknowledged_row_is_lost_and_nothing_has_two_owners(engine, faults):
    with Lab(nodes=3, engine=engine, profile="default") as lab:
        for name in faults:
            result = trial(lab, BY_NAME[name])
            assert result.violations == [], name
            print(engine, name, result.outage_s)
