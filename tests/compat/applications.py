#!/usr/bin/env python3
"""applications.py BUILD COMMIT: the applications of that release work with this version.

Its examples run with these shared libraries, both as compiled against its own headers and after
recompiling against these. Its servers, command and daemon still compile. kv_upgrade.py and
rocks_upgrade.py run the servers with these libraries.
Exit code 77: the repository has no history of the released version, or there is no C++ compiler."""
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.process import Process, henge_variables  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from release import build_release, libraries_of  # noqa: E402

TOP = Path(__file__).resolve().parents[2]
# A changed declaration is only a warning in older compilers.
C_ERRORS = ["-Werror=implicit-function-declaration", "-Werror=incompatible-pointer-types",
            "-Werror=int-conversion"]
COMPILERS = {".c": ["cc", "-std=gnu11", "-D_GNU_SOURCE", *C_ERRORS], ".cpp": ["g++", "-std=c++17"]}
LIBRARIES = ["-Wl,--as-needed", "-lhenge-admin", "-lhenge-stores", "-lhenge", "-llmdb", "-pthread"]
PROGRAM_FOLDERS = ("examples/", "tools/henge/", "tools/henged/", "tools/daemon/",
                   "replication/examples/", "replication/servers/", "replication/tools/henge/")


def run(*command, **options):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, **options)
    assert done.returncode == 0, f"{command} exited with {done.returncode}\n{done.stdout[-4000:]}"


def run_until_reported(program):
    """workers.c reports its lookups every second, until it is interrupted."""
    settings = henge_variables({"NAME": "workers", "BIND": "127.0.0.1:0", "INSECURE": "yes"})
    with contextlib.closing(Process("workers", f"{program}.log")) as workers:
        workers.launch([program], env=os.environ | settings)
        until(lambda: workers.check() or not re.search(r"(?m)^ +\d+ .*[1-9]", workers.log())
              and "no lookups")
        workers.stop(signal.SIGINT)


def run_example(name, program):
    if name == "replica.c":
        run(sys.executable, SOURCE / "replication/tests/integration/replica_example.py", program)
    elif name == "prefork.c":
        run(sys.executable, SOURCE / "tests/integration/prefork_example.py", program)
    elif name == "replica.cpp":
        run(program, "--check")
    elif name == "workers.c":
        run_until_reported(program)
    else:
        run(program)


def check_examples(headers, libraries):
    examples = [path for folder in ("examples", "replication/examples")
                for path in sorted((SOURCE / folder).iterdir()) if path.suffix in COMPILERS]
    assert examples
    for source in [*examples, TOP / "tests/compat/inline_lookups.c"]:
        with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
            program = f"{scratch}/{source.stem}"
            run(*COMPILERS[source.suffix], f"-I{headers}", source, "-o", program, f"-L{libraries}",
                f"-L{libraries}/tools", *LIBRARIES)
            run_example(source.name, program)
        print(f"passed: {source.name} with {headers}", flush=True)


def check_programs_compile():
    entries = json.loads((RELEASED / "build/compile_commands.json").read_text())
    commands = {entry["file"]: shlex.split(entry["command"]) for entry in entries
                if os.path.relpath(entry["file"], SOURCE).startswith(PROGRAM_FOLDERS)}
    assert commands
    for command in commands.values():
        # The first -I takes precedence, and -w would also suppress C_ERRORS.
        run(command[0], f"-I{TOP}/include", "-fsyntax-only", *C_ERRORS,
            *(word for word in command[1:] if word != "-w"), cwd=RELEASED / "build")
    print(f"passed: {len(commands)} source files compile")


if __name__ == "__main__":
    if not shutil.which("g++"):
        print("skipped: needs the program g++", file=sys.stderr)
        sys.exit(77)
    BUILD = os.path.realpath(sys.argv[1])
    RELEASED = build_release(BUILD, sys.argv[2])
    SOURCE = RELEASED / "source"
    os.environ |= libraries_of(BUILD) | {"HENGE_BIN": f"{BUILD}/tools"}
    check_examples(SOURCE / "include", RELEASED / "build")
    check_examples(TOP / "include", BUILD)
    run(sys.executable, SOURCE / "bindings/python/example.py")
    check_programs_compile()
