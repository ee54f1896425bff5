"""A range counts as restorable only from a base backup that has passed its check."""

from backups import listing, prepare, refused, restore
from scenario import ENGINES, scenario
from verification import shell


def obstacles(group):
    return [one.get("obstacle") for one in listing(group)["ranges"]]


@scenario(layouts=["single"], empty={ENGINES[1:]: "the list does not depend on the engine"}, short=("postgresql-single",), spoils=True)
def test_a_failed_check_of_any_cause_is_not_shown_as_restorable(group):
    def preload(library):
        group.admin_sql(group.first, "ALTER SYSTEM SET shared_preload_libraries = " + library)

    assert group.write(1)
    preload("nonesuch")  # the backup is intact, so the repository records no fault
    refused(group, "nonesuch", "backup", "init", *prepare(group))
    first = listing(group)["backups"][-1]["name"]
    assert obstacles(group) == [f"backup {first} has not passed a check"]
    assert "restorable from" not in shell(group, "backup", "list", "main").stdout

    preload("pg_stat_statements")
    shell(group, "backup", "create", "main")
    early, late = listing(group)["ranges"]
    second = listing(group)["backups"][-1]
    assert first in early["obstacle"] and "obstacle" not in late and early["to"] == late["from"] == second["at"]

    preload("nonesuch")
    refused(group, "nonesuch", "backup", "drill", "main")
    assert obstacles(group) == [f"backup {second['name']} failed its last drill"]

    preload("pg_stat_statements")
    restore(group, [1], "--backup", first)
