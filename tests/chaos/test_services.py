"""The example service loses its active copy in each way. The soak runs it through all other faults."""

import pytest

from disturbances import stunned
from lab import Lab, wait_for
from services import Services

pytestmark = pytest.mark.lab


def wait_for_successor(services, term):
    wait_for(f"a successor of {term.log.host}", lambda: services.terms()[-1].token > term.token)


def cut_off(lab, services, term):
    lab.cut(term.log.host)
    wait_for_successor(services, term)
    lab.heal(term.log.host)


def power_cut(lab, services, term):
    lab.crash(term.log.host)
    wait_for_successor(services, term)
    lab.start(term.log.host)


def paused(lab, services, term):
    with stunned(lab, [term.log.host]):
        wait_for_successor(services, term)


@pytest.mark.timing
@pytest.mark.parametrize("fault, dialect", [(cut_off, "postgresql"), pytest.param(power_cut, "sqlite", marks=pytest.mark.long),
                                            pytest.param(paused, "postgresql", marks=pytest.mark.long)])
def test_another_copy_takes_over(fault, dialect):
    with Lab(profile="default", dialect=dialect) as lab, Services(lab) as services:
        assert services.violations() == []
        fault(lab, services, services.terms()[-1])
        lab.wait_redundant()
        wait_for("a write with the old token to be refused", lambda: services.refused)
        assert services.violations() == []
