"""Skips a test that cannot run on this machine. tools/dev/test-summary lists what it may need."""
import shutil
import sys
from typing import NoReturn

from tests.harness import SKIPPED


def skip(needs: str) -> NoReturn:
    print(f"skipped: needs {needs}", file=sys.stderr)
    sys.exit(SKIPPED)


def require_programs(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            skip(f"the program {program}")
