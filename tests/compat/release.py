"""Builds a release, and runs its applications with the libraries of another build."""
import subprocess
import sys
from pathlib import Path


def build_release(build: str, commit: str, *targets: str) -> Path:
    """Returns the directory that `released` describes, or exits with that script's code."""
    done = subprocess.run([Path(__file__).with_name("released"), build, commit, *targets],
                          stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(done.returncode)
    return Path(done.stdout.strip()).resolve()


def libraries_of(build: str) -> dict[str, str]:
    """The environment variables with which a program loads that build's shared libraries."""
    return {"LD_LIBRARY_PATH": f"{build}:{build}/tools"}


def check_libraries(pid: int, build: str) -> None:
    """The process has loaded all of henge's libraries from that build."""
    lines = Path(f"/proc/{pid}/maps").read_text().splitlines()
    loaded = {Path(line.split(maxsplit=5)[5]) for line in lines if "/libhenge" in line}
    assert {path.parent for path in loaded} == {Path(build), Path(build, "tools")}, loaded
