"""Random faults in a row. The seed is printed; `contrib/bench soak --seed N` repeats it."""

import pytest

from aged import AgedLab, soak_aged
from lab import Lab, why_not
from seed import SEED
from soak import soak, soak_commands

FAULTS = 60

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(60 * FAULTS)]


@pytest.mark.parametrize("nodes, arbiter", [(3, False), (2, True)])
def test_nothing_is_lost_under_random_faults(nodes, arbiter):
    with Lab(nodes=nodes, arbiter=arbiter, profile="default", disks=True, containers=True) as lab:
        tally = soak(lab, FAULTS, SEED)
    print(tally)
    assert tally.violations == []


@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
@pytest.mark.topic("commands")
def test_commands_and_faults_need_no_operator(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(engine=engine, disks=True, more_groups=True) as lab:
        tally = soak_commands(lab, 200, SEED)
        print(tally)
        assert tally.violations == []


@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
@pytest.mark.topic("aged")
def test_twelve_years_need_no_operator(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with AgedLab(engine=engine, disks=True) as lab:
        tally = soak_aged(lab, 24, SEED)
        print(tally)
        assert tally.violations == []
