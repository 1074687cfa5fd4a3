#!/usr/bin/env python3
"""packages.py BUILD: makes the Debian packages, installs them in an overlay of this machine, runs
their units' commands, and purges them. packaging/test and test-deployment use a clean Debian."""
import os
import re
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import ROOT  # noqa: E402
from tests.harness.namespaces import enter_namespaces, shell  # noqa: E402
from tests.harness.process import Process, ignore_inherited_settings, logs_on_failure  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from engines import output, overlay  # noqa: E402

CHANGELOG = (ROOT / "CHANGELOG.md").read_bytes()  # the overlay may not contain the checkout


def enter_overlay():
    root = overlay(["/"])[0]
    for directory in ("/dev", "/proc", "/run"):
        output("mount", "--bind", directory, f"{root}{directory}")
    os.chroot(root)
    os.chdir("/run")
    Path("/var/lib/man-db/auto-update").unlink(missing_ok=True)  # or dpkg indexes all man pages
    os.environ.update(PATH="/usr/sbin:/usr/bin:/sbin:/bin", TMPDIR="/run")


def start(name, command, ready):
    process = Process(name, f"{name}.log")
    process.launch(command)
    until(lambda: process.check() or ready not in process.log() and f"{name} is not ready")
    return process


def start_unit(name, ready):
    path = Path(f"/usr/lib/systemd/system/{name}.service")
    shell(f"systemd-analyze verify --man=no {path}")
    unit = dict(re.findall(r"(?m)^(\w+)=(.*)", path.read_text()))
    user = unit["User"]
    for directory in unit["RuntimeDirectory"].split():
        shell(f"install -d -o {user} /run/{directory}")
    return start(name, ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups",
                        *unit["ExecStart"].split()], ready)


def check_daemon():
    assert os.path.islink("/etc/systemd/system/multi-user.target.wants/henged.service")
    daemon = start_unit("henged", "127.0.0.1")
    shell("henge -s /run/henge/henged.sock wait --alive 1")
    daemon.stop(signal.SIGTERM)


def configure_server(name):
    shell(f"install -o {name} -m 600 /etc/henge/cluster.key /etc/{name}")
    with open(f"/etc/{name}/{name}.conf", "a") as config:
        config.write(f"topology.store = file:///var/lib/{name}/topology\n"
                     "topology.replicas = 1\ntopology.init_members = 1\n")


def check_server(name, visits):
    server = start_unit(name, "port 6379")
    with Client(6379) as client:
        assert client("incr", "visits") == visits
    server.stop(signal.SIGTERM)
    os.remove(server.log_path)


def check_local_cluster():
    cluster = start("run", ["henge-kv-run", "--managed"], "7001")
    with Client(7001) as client:
        assert client("incr", "visits") == 1
    cluster.signal(signal.SIGTERM)
    cluster.wait()


def check_packages():
    names = [file.split("_")[0] for file in os.listdir("packages")]
    servers = ("henge-kv", "henge-rocks")
    # This machine may have a deployment, which the overlay must not show to the test.
    shell(f"""dpkg --purge {' '.join(names)} 2>/dev/null
        cd /etc && rm -rf henge henge-* && cd /var/lib && rm -rf henge henge-*""")
    for visits in (1, 2):  # an upgrade keeps the settings and the data
        shell("dpkg --install packages/*.deb")
        for server in servers:
            if visits == 1:
                configure_server(server)
            check_server(server, visits)
    for name in names:
        assert os.path.exists(f"/usr/share/doc/{name}/copyright"), name
        assert Path(f"/usr/share/doc/{name}/CHANGELOG.md").read_bytes() == CHANGELOG, name
    assert "libhenge.so.0" in output("ldconfig", "--print-cache")
    check_daemon()
    check_local_cluster()
    output("dpkg", "--purge", *names)
    assert not os.path.exists("/etc/henge") and not list(Path("/usr/bin").glob("henge*"))
    for server in servers:
        assert os.listdir(f"/var/lib/{server}") and os.listdir(f"/etc/{server}") == ["cluster.key"]


require_programs("dpkg-shlibdeps", "file", "systemd-analyze")
enter_namespaces()
ignore_inherited_settings()
shell("mount -t tmpfs none /run")
output("env", f"BUILT={os.path.abspath(sys.argv[1])}", ROOT / "tools/dev/package", "/run/packages")
enter_overlay()
with logs_on_failure("*.log"):
    check_packages()
