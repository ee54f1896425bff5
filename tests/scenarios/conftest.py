"""Gives each cell of the table its lab. The rows of one file share a lab where they can."""

import pytest

from lab import why_not


def pytest_generate_tests(metafunc):
    assert hasattr(metafunc.function, "empty_cells"), "%s needs @scenario" % metafunc.function.__name__


def is_cell(item):
    return hasattr(getattr(item, "function", None), "empty_cells")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    cells = iter(sorted(filter(is_cell, items), key=lambda item: (item.path, repr(item.callspec.params["group"]))))
    items[:] = [next(cells) if is_cell(item) else item for item in items]


def pytest_report_collectionfinish(config, items):
    if not config.getoption("collectonly"):
        return []
    return sorted({"empty: %s[%s]: %s" % (item.originalname, *cell) for item in filter(is_cell, items) for cell in item.function.empty_cells.items()})


@pytest.fixture(scope="module", name="spare")
def spare_lab():
    """Holds at most one lab."""
    labs = []
    yield labs
    for lab in labs:
        lab.down()


@pytest.fixture(name="group")
def group_of_cell(request, spare):
    cell, failures = request.param, request.session.testsfailed
    if why_not(cell.engine):
        pytest.skip(why_not(cell.engine))
    if spare and spare[0].cell != cell:
        spare.pop().down()
    group = spare.pop() if spare else cell.kind(cell).__enter__()
    try:
        with group.cleanup:
            group.begin_row()
            yield group
        if cell.spoils or request.session.testsfailed > failures:
            group.down()
        else:
            group.recover()
            spare.append(group)
    except BaseException:
        group.down(keep_logs=True)
        raise
