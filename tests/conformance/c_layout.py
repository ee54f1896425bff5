"""The structs of mha-dbd's messages as ctypes structures, read from the headers that declare them."""

import ctypes
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HEADERS = ["core/base/%s.h" % name for name in ("defects", "disks", "findings", "local_data", "server_report")] + ["core/ipc/dbd_msg.h"]
SOURCE = re.sub(r"/\*.*?\*/", "", "".join((ROOT / name).read_text(encoding="utf-8") for name in HEADERS), flags=re.DOTALL)
CONSTANTS = {name: int(value) for name, value in re.findall(r"^#define (\w+) +(\d+) *$", SOURCE, re.MULTILINE)}


def length(product):
    result = 1
    for factor in product.split(" * "):
        result *= int(CONSTANTS.get(factor, factor))
    return result


def ctype(declared):
    """For example "uint8_t", "enum dbd_role" or "char[DBD_MAX_PEERS][48]"."""
    name, *dimensions = declared.replace("]", "").split("[")
    if name.startswith("enum "):
        result = ctype(re.search(name + r" : (\w+)", SOURCE)[1])
    elif name.startswith("struct "):
        result = type(name, (ctypes.Structure,), {"_fields_": members(name)})
    else:
        result = getattr(ctypes, "c_" + name.removesuffix("_t"))
    for dimension in reversed(dimensions):
        result *= length(dimension)
    return result


def members(struct):
    """The _fields_ of, for example, "struct dbd_msg". An embedded SERVER_REPORT is left to the base class."""
    if struct == "struct server_report":
        return [(name, ctype(declared)) for declared, name in re.findall(r"^\t(?:X|PART)\(\w+, ([^,]+), (\w+)", SOURCE, re.MULTILINE)]
    found = []
    for declaration in re.search(r"^%s \{(.*?);\s*\};" % struct, SOURCE, re.DOTALL | re.MULTILINE)[1].split(";"):
        if declaration.strip() != "SERVER_REPORT":
            base, names = re.fullmatch(r"((?:struct |enum )?\w+) (.*)", declaration.strip()).groups()
            found += [(name, ctype(base + dimensions)) for name, dimensions in re.findall(r"(\w+)((?:\[.*?\])*)", names)]
    return found
