"""The seed of every randomised test: fixed, so that CI's result depends on the code alone. `contrib/check PART` draws a new one."""

import os

SEED = int(os.environ.get("MHA_TEST_SEED") or 1)
