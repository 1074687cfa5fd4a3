#!/usr/bin/env python3
"""page.py PAGE [--stop-at=TEXT]: does what a page of the manual says, as it is typed, and compares what is printed.

walkthrough.py defines the steps. Commands run one after the other in one shell, and one that fails, fails the test.
In their output, numbers, and names that end in one, stand for any others; a line "..." stands for any lines.
Blocks that name a host, such as `sh host1`, are run by readme.sh instead.

The commands see only the installation whose bin directory is HENGE_INSTALLED_BIN, because the checkout and its
builds are hidden. A first block that builds henge is skipped, and the installation appears as ~/henge-install instead.
--stop-at omits the first block that contains TEXT, and all later ones.
With `inside` after PAGE, the caller provides the private network and process tree.

Exit codes: 0 passed, 1 failed, 77 namespaces are not allowed here.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import walkthrough

ROOT = os.path.realpath(os.path.join(os.path.dirname(__file__), "../.."))
PREFIX = os.path.realpath(os.environ["HENGE_INSTALLED_BIN"] + "/..")
PAGE = sys.argv[1]
FAILED = "@a command has failed@"
END = "@end of the block@"


def shape(text):
    """Lines without what differs from run to run."""
    text = re.sub(r"\S*/three", "DIR", text)
    return [re.sub(r"\s+", " ", re.sub(r"\b(?=\w*\d)[\w.:]+", "#", line)).strip() for line in text.strip().splitlines()]


def compare(wanted, got):
    pattern = "".join(r"(.*\n)*?" if line == "..." else re.escape(line + "\n") for line in shape(wanted))
    return re.fullmatch(pattern, "".join(line + "\n" for line in shape(got))) is not None


def hide_checkout():
    """Covers the checkout in this mount namespace, except for the installation, which may be inside it."""
    if not os.path.exists(ROOT + "/include/henge/henge.h"):
        return  # this script has been copied out of it
    prefix = os.open(PREFIX, os.O_RDONLY)
    os.chdir("/")
    subprocess.run(["mount", "-n", "-t", "tmpfs", "empty", ROOT], check=True)
    for directory in (PREFIX, os.environ.get("TMPDIR") or "/tmp"):
        os.makedirs(directory, exist_ok=True)
    subprocess.run(["mount", "-n", "--no-canonicalize", "--bind", f"/proc/self/fd/{prefix}", PREFIX],
                   pass_fds=[prefix], check=True)


def main():
    if "inside" not in sys.argv:
        own = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"] + ([] if os.getuid() == 0 else ["--user", "--map-root-user"])
        if subprocess.run(own + ["true"], check=False).returncode != 0:
            print("skipped: needs namespaces", file=sys.stderr)
            sys.exit(77)
        own += ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        os.execvp(own[0], own + [sys.executable, os.path.realpath(__file__), *sys.argv[1:], "inside"])
    steps = walkthrough.steps(Path(ROOT, PAGE).read_text())
    for argument in sys.argv[2:]:
        if argument.startswith("--stop-at="):
            steps = steps[:[argument.partition("=")[2] in step.content for step in steps].index(True)]
    builds = "cmake --build" in steps[0].content
    hide_checkout()
    home = tempfile.mkdtemp(prefix="henge-page.")
    os.symlink(PREFIX, home + "/henge-install")
    path = os.environ["PATH"]
    if not builds:  # otherwise the page sets these
        path = f"{PREFIX}/bin:{path}"
        packages = next(Path(PREFIX).glob("lib*/**/henge.pc")).parent
        os.environ.update(PKG_CONFIG_PATH=str(packages), LD_LIBRARY_PATH=str(packages.parent))
    shell = subprocess.Popen(["bash"], cwd=home, env=os.environ | {"HOME": home, "PATH": path}, text=True,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        shell.stdin.write(f"trap 'echo {FAILED}' ERR\n")
        for step in steps[builds:]:
            kind, content = step.kind, step.content
            if step.file:
                file = Path(f"/proc/{shell.pid}/cwd", step.file)
                file.write_text(walkthrough.edit(file.read_text() if file.exists() else "", step))
            elif kind == "text":
                if not compare(content, printed):
                    sys.exit(f"{PAGE}: this is printed:\n{printed}\nand not this:\n{content}")
            else:
                shell.stdin.write(f"{content}\necho '{END}'\n")
                shell.stdin.flush()
                printed = ""
                for line in iter(shell.stdout.readline, END + "\n"):
                    if line == "":
                        sys.exit(f"{PAGE}: the shell has ended in:\n{content}\n{printed}")
                    printed += line
                if FAILED in printed:
                    sys.exit(f"{PAGE}: this fails:\n{content}\n{printed}")
    finally:
        shell.stdin.close()
        shell.wait()
        shutil.rmtree(home, ignore_errors=True)


main()
