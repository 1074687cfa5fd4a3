#!/usr/bin/env python3
"""layouts.py BUILD COMMIT: the structs with size_bytes have grown safely since that release.

Padding may hold anything. So no field may take the place of the release's padding, which its
programs leave uninitialized. And an input may have no padding beyond the release's size, because an
older library rejects nonzero bytes there.

Exit codes: 0 passed, 1 failed, 77 the repository has no history of that release.
"""
import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent

# The library writes these, or in the case of the config, zeroes its padding.
MAY_GAIN_PADDING = {
    "condition_state", "config", "down_member", "group_range", "history_entry", "load",
    "replica_stats", "roster_member", "simulation_stats", "stats", "stop_member", "stop_range",
    "stop_report", "topology_plan", "topology_status"}

PRINTER = r"""
#include <stdio.h>
#include <string.h>
#define PRINT(name) { \
    struct henge_##name value; \
    memset(&value, 1, sizeof(value)); \
    __builtin_clear_padding(&value); \
    printf("%s ", #name); \
    for (size_t i = 0; i < sizeof(value); i++) putchar(((char *)&value)[i] ? 'x' : '.'); \
    putchar('\n'); \
}
"""


def layouts(include):
    """Returns each struct's bytes by its name, with x for a field and a dot for padding."""
    headers = sorted((include / "henge").glob("*.h"))
    names = re.findall(r"^struct henge_(\w+) \{\s+size_t size_bytes;",
                       "".join(header.read_text() for header in headers), re.MULTILINE)
    source = "".join(f"#include <henge/{header.name}>\n" for header in headers) + PRINTER
    source += "int main(void) {" + "".join(f"PRINT({name})" for name in names) + "}\n"
    with tempfile.TemporaryDirectory() as directory:
        program = f"{directory}/layouts"
        subprocess.run(["gcc", "-I", include, "-x", "c", "-", "-o", program], input=source,
                       text=True, check=True)
        return dict(line.split() for line in
                    subprocess.check_output(program, text=True).splitlines())


def problems(released, current):
    for name, old in released.items():
        if not current[name].startswith(old):
            yield (f"struct henge_{name} has changed within its released size; "
                   f"put new fields at offset {len(old)} or later")
        elif "." in current[name][len(old):] and name not in MAY_GAIN_PADDING:
            yield f"struct henge_{name} has new padding; fill it with a reserved field"


def main():
    built = subprocess.run([HERE / "released", *sys.argv[1:]], stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        return built.returncode
    released = layouts(Path(built.stdout.strip()) / "source/include")
    assert released["message"].endswith("."), "the padding of the release was not found"
    found = list(problems(released, layouts(HERE.parents[1] / "include")))
    print("\n".join(found) or f"{len(released)} structs are compatible")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
