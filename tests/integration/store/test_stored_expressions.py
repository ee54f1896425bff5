"""A default, check, index, generated column or view means what its expression means in a query. A real PostgreSQL is the reference."""
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, run_on_both, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED


@pytest.fixture
def both(store, reference):  # noqa: F811
    """The store and PostgreSQL, each in a transaction that is rolled back."""
    run_on_both(store, reference, "BEGIN")
    yield store, reference
    run_on_both(store, reference, "ROLLBACK")


def attempt(connection, sql):
    """The answer, without an error's wording. The transaction goes on after an error."""
    answer(connection, "SAVEPOINT attempt")
    result = answer(connection, sql)
    answer(connection, "ROLLBACK TO attempt" if result.sqlstate else "RELEASE attempt")
    return result


def assert_same(both, script):
    for sql in script.strip().split(";\n"):
        ours, theirs = (attempt(c, sql.strip()) for c in both)
        assert ours._replace(message=None) == theirs._replace(message=None), (sql, ours.message, theirs.message)


def test_columns_may_be_qualified_by_their_table(both):
    run_on_both(*both, """
        CREATE TABLE "vms" (cpu int, ram int, twice int GENERATED ALWAYS AS (vms.cpu * 2) STORED, CONSTRAINT "has_cpu" CHECK ("vms"."cpu" > 0));
        ALTER TABLE vms ADD CHECK (public.vms.ram < 100);
        CREATE UNIQUE INDEX total ON vms (("vms"."cpu" + "vms"."ram")) WHERE "vms"."ram" > 1""")
    assert_same(both, """
        ALTER TABLE vms ADD CHECK (hosts.cpu > 0);
        ALTER TABLE vms ADD CHECK (vms.missing > 0);
        ALTER TABLE vms RENAME TO guests;
        ALTER TABLE guests ALTER ram SET NOT NULL;
        INSERT INTO guests VALUES (0, 5);
        INSERT INTO guests VALUES (1, 100);
        INSERT INTO guests VALUES (1, 5);
        INSERT INTO guests VALUES (2, 4);
        INSERT INTO guests VALUES (5, 1);
        SELECT * FROM guests ORDER BY cpu""")
