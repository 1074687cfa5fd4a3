#!/usr/bin/env python3
"""inventory.py BUILD PREFIX: `inventory` names a test that CI runs for each shipped file."""
import os
import subprocess
import sys
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SHIPPED = ("bindings/*", "examples/*", "replication/examples/*", "packaging/*",
           "replication/packaging/*",
           "tools/sim/scenarios/*", "PREFIX/*", "*Dockerfile*", "*.service", "*.yaml", "*.yml")
# check_code_blocks covers the manual. The files in share/ come from the sources above.
NOT_SHIPPED = ("*.md", "PREFIX/share/*", "tests/*", "*/tests/*", "bench/*", "*packaging/test*",
               "replication/packaging/*.cmake", "*CMakeLists.txt", "*/rustfmt.toml")


def matches(file, patterns):
    return any(fnmatchcase(file, pattern) for pattern in patterns)


def files_under(top):
    for directory, children, names in os.walk(top):
        children[:] = set(children) - {"build", "target", "__pycache__"}
        yield from (os.path.relpath(f"{directory}/{name}", top) for name in names)


def source_files():
    if not (ROOT / ".git").exists():
        return files_under(ROOT)
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    return subprocess.check_output(command, cwd=ROOT, text=True).splitlines()


def problems(rows, files, tiers):
    for file in files:
        is_shipped = matches(file, SHIPPED) or os.path.dirname(file) == "tools"
        if is_shipped and not matches(file, (*NOT_SHIPPED, *rows)):
            yield f"{file} has no test; write one, and add it to tests/shipping/inventory"
    for pattern, tests in rows.items():
        if not any(fnmatchcase(file, pattern) for file in files):
            yield f"{pattern} matches no file"
        yield from (f"{pattern}: there is no test {test}" for test in tests if test not in tiers)
        if not any(tiers.get(test) in ("quick", "ci") for test in tests):
            yield f"{pattern}: CI runs none of its tests"


def check_planted_mistakes():
    def found(rows, *files):
        return "\n".join(problems(rows, files, {"fast": "ci", "slow": "long"}))

    assert not found({"examples/a.c": ["slow", "fast"]}, "examples/a.c", "core/b.c")
    for file in ("examples/a.c", "tools/new", "new/Dockerfile", "PREFIX/bin/new"):
        assert f"{file} has no test" in found({}, file)
    assert "matches no file" in found({"a": ["fast"]})
    assert "there is no test gone" in found({"a": ["fast", "gone"]}, "a")
    assert "CI runs none" in found({"a": ["slow"]}, "a")


def main(build, prefix):
    check_planted_mistakes()
    lines = map(str.split, (ROOT / "tests/shipping/inventory").read_text().splitlines())
    rows = {words[0]: words[1:] for words in lines if words and words[0] != "#"}
    tiers = dict(line.split(";")[:2] for line in Path(build, "tests.list").read_text().splitlines())
    files = [*source_files(), *(f"PREFIX/{file}" for file in files_under(prefix))]
    return "\n".join(problems(rows, files, tiers)) or None


sys.exit(main(*sys.argv[1:]))
