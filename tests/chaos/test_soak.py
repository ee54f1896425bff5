"""Random faults in a row. The seed is printed; `contrib/bench soak --seed N` repeats it."""

import pytest

from lab import Lab
from seed import SEED
from soak import soak

FAULTS = 60

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(60 * FAULTS)]


@pytest.mark.parametrize("nodes, arbiter", [(3, False), (2, True)])
def test_nothing_is_lost_under_random_faults(nodes, arbiter):
    with Lab(nodes=nodes, arbiter=arbiter, profile="default", disks=True) as lab:
        tally = soak(lab, FAULTS, SEED)
    assert tally.violations == [], str(tally)
