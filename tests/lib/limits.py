"""Strict expected failures for the limits in docs/limits.md that break a promise of the product."""

import pytest


class BrokenPromise(AssertionError):
    """The only failure that known_limit excuses, so a test that does not reach its situation still fails."""


def known_limit(section: str) -> pytest.MarkDecorator:
    """`section` is the page's path with an anchor. test_manuals.py checks that it exists."""
    return pytest.mark.xfail(strict=True, raises=BrokenPromise, reason=section)


def assert_promise(is_kept: object, otherwise: object) -> None:
    if not is_kept:
        raise BrokenPromise(otherwise)
