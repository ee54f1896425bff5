"""drivers/state-files.txt names everything in <state_dir>/dbd/<group>, so that two modules never use one name by accident."""

import pathlib
import re

from dbd import REPO

ROOT = pathlib.Path(REPO)
DEFINITION = re.compile(r'(?m)^#define (\w+) +"([^"]+)"')
ARGUMENT = re.compile(r'driver_path\([^,()]+, (?:([A-Z][A-Z_]+)\b|"([^"]+)")')


def listed():
    """{name: its users}"""
    rows = [line.split() for line in (ROOT / "drivers/state-files.txt").read_text().splitlines() if line and not line.startswith("#")]
    names = [row[0] for row in rows]
    assert names == sorted(set(names)), "each name has one row, in order"
    return {row[0]: set(row[1:]) for row in rows}


def used(known_macros):
    """The same from the sources. A macro that reaches driver_path() through a variable is found only if it is known."""
    sources = {path: path.read_text() for part in ("drivers", "core/config") for path in (ROOT / part).rglob("*.[ch]")}
    definitions = [(path, macro, name) for path, text in sources.items() for macro, name in DEFINITION.findall(text)]
    users = {}
    for path, text in sources.items():
        for macro, literal in ARGUMENT.findall(text):
            if literal:
                users.setdefault(literal, set()).add(str(path.relative_to(ROOT / "drivers")))
            for home, _, name in (d for d in definitions if d[1] == macro):
                if home == path or home.suffix == ".h":
                    users.setdefault(name, set()).add(macro)
    for _, macro, name in definitions:
        if macro in known_macros.get(name, ()):
            users.setdefault(name, set()).add(macro)
    return users


def test_every_state_file_is_listed_with_all_its_users():
    assert used(listed()) == listed()
