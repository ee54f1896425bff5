"""Reads contrib/layers.txt for contrib/include-rules and contrib/call-rules."""

import sys
from pathlib import Path

TABLE = Path(__file__).with_name("layers.txt")
BASE = "core/base"
PURE = ("core/control", "core/jobs/runner", "core/jobs/data")  # and the layers within them: no clock, I/O or random numbers


def program_of(path: str) -> str:
    return path.split("/")[0]


def read_table() -> dict[str, list[str]]:
    """Maps each layer to the layers that it may use, itself included. Exits if a row names one that is not above it."""
    rows: dict[str, list[str]] = {}
    shared: dict[str, list[str]] = {}
    for number, line in enumerate(TABLE.read_text().splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        layer, colon, names = line.partition(":")
        if not colon or layer in rows:
            sys.exit(f"{TABLE}:{number}: expected one row per folder, in the form FOLDER: FOLDER ...")
        if layer.endswith("/*"):
            shared[program_of(layer)] = names.split()
            continue
        uses = shared.get(program_of(layer), []) + [name[1:] if name[0] == "/" else f"{program_of(layer)}/{name}" for name in names.split()]
        for used in uses:
            if used not in rows:
                sys.exit(f"{TABLE}:{number}: {layer} may not use {used}, which has no row above this one")
        rows[layer] = list(dict.fromkeys([BASE, *uses, layer]))
    return rows


MAY_USE = read_table()


def layer_of(path: str) -> str | None:
    """None for a file outside the product."""
    layers = [layer for layer in MAY_USE if path.startswith(layer + "/")]
    return max(layers, key=len) if layers else None
