#!/usr/bin/env python3
"""page.py PAGE: does what a page of the manual says, as it is typed, and compares what is printed.

Blocks of `sh` run one after the other in one shell, `c` and `ini` are saved under the name before them, and `text`
is what the commands before it print. Numbers, and names that end in one, stand for any others; a line
"..." stands for any lines. A block that builds henge has been run by whoever runs this. A command that
fails, fails the test. Blocks that name a host, such as `sh host1`, are run by readme.sh instead.
Other kinds of block, such as `mermaid` and `console`, and code without a file name, are ignored.

Exit codes: 0 passed, 1 failed, 77 namespaces are not allowed here.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = os.path.realpath(os.path.join(os.path.dirname(__file__), "../.."))
BUILD = os.path.dirname(os.environ["HENGE_BIN"])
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


def main():
    if "inside" not in sys.argv:
        own = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"] + ([] if os.getuid() == 0 else ["--user", "--map-root-user"])
        if subprocess.run(own + ["true"], check=False).returncode != 0:
            sys.exit(77)
        os.execvp(own[0], own + [sys.executable, os.path.realpath(__file__), PAGE, "inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with open(ROOT + "/" + PAGE) as page:
        text = page.read()
    blocks = re.findall(r"(?:as\s`([\w.]+)`:\s+)?^```(sh|text|c|ini)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    builds = "cmake --build" in blocks[0][2]
    blocks = blocks[builds:]
    path = os.environ["PATH"] if builds else os.environ.get("HENGE_INSTALLED_BIN", os.environ["HENGE_BIN"]) + ":" + os.environ["PATH"]
    home = tempfile.mkdtemp(prefix="henge-page.")
    os.makedirs(home + "/build")
    os.symlink(BUILD, home + "/build/release")
    os.symlink(ROOT + "/examples", home + "/examples")
    shell = subprocess.Popen(["bash"], cwd=home, env=os.environ | {"HOME": home, "PATH": path}, text=True,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        shell.stdin.write(f"trap 'echo {FAILED}' ERR\n")
        for name, kind, content in blocks:
            if kind in ("c", "ini"):
                if name:
                    shell.stdin.write(f"cat >{name} <<'{END}'\n{content}{END}\n")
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
