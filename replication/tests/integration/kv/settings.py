#!/usr/bin/env python3
"""settings.py PROGRAM: the config file, flags, variables and exit codes of kv or rocks, and what it
reports to a service manager."""
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.process import Process  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

PROGRAM = os.path.abspath(sys.argv[1])
IS_KV = "rocks" not in Path(PROGRAM).name
BASE = {key: value for key, value in os.environ.items() if not key.startswith(("HENGE_", "KV_"))}
BASE["HENGE_TRANSPORT"] = "epoll"  # the default logs a warning where io_uring is forbidden


def run(*arguments, **variables):
    return subprocess.run([PROGRAM, *arguments], env=BASE | variables, capture_output=True,
                          text=True, timeout=PATIENCE_S)


def fails(code, message, *arguments, **variables):
    done = run(*arguments, **variables)
    assert done.returncode == code and message in done.stderr, done


def sources(directory):
    """Flags override variables, which override the file, and the output can be read again."""
    Path("a.conf").write_text(
        "port = 0\ntimeout_ms = 1\nstream_mb = 1\nsizes_mb = 1\nzone = a\nname = one\n"
        f"insecure = yes\ndata_dir = {directory}\ntopology.store = file://{directory}/t\n")
    done = run("--print-config", "--sizes-mb=3", "7001", KV_CONFIG="a.conf", KV_STREAM_MB="2",
               KV_SIZES_MB="2", KV_PORT="overridden", HENGE_ZONE="b")
    assert not done.stderr and {"port = 7001", "timeout_ms = 1", "stream_mb = 2", "sizes_mb = 3",
                                "zone = b", "threads = 3"} <= set(done.stdout.splitlines()), done
    Path("b.conf").write_text(done.stdout)
    assert run("--config=b.conf", "--print-config").stdout == done.stdout
    files = set(os.listdir())
    done = run("--config=a.conf", "--validate", KV_PORT="tcp://10.0.0.1:6379", HENGE_HTTP="")
    assert (done.returncode, done.stderr) == (0, "") and set(os.listdir()) == files, done
    assert "--timeout-ms" in run("--help").stdout
    assert run("--version").stdout.startswith("henge-kv " if IS_KV else "henge-rocks ")


def mistakes():
    Path("c.conf").write_text("timeout_sm = 5\nstream_mb = 0\n")
    fails(2, "line 1: timeout_sm: unknown setting; did you mean 'timeout_ms'",
          "--config=c.conf", "0")
    fails(2, "c.conf: stream_mb must be a number", "--config=c.conf", "0")
    fails(2, "did you mean '--sigterm'", "--sigtrem=stop", "0")
    for arguments in (["--insecure"], ["65536"], ["0", "0"], ["0", "3", "3"], ["x"]):
        assert run(*arguments).returncode == 2, arguments
    fails(2, "KV_SIGTERM must be", "0", KV_SIGTERM="never")
    fails(1, "HENGE_WEIGHT", "0", HENGE_WEIGHT="heavy")
    for key in ("weight", "log_level", "http"):
        fails(2, key, "--config=a.conf", "--validate", **{"HENGE_" + key.upper(): "nonsense"})
    fails(2, "topology.store", "--config=a.conf", "--validate", "--cluster-port=0",
          HENGE_TOPOLOGY_STORE="")


def syntax():
    """The server's own settings have the spellings of henged's."""
    os.mkdir("etc")
    Path("etc/password").write_text("secret\n")
    Path("etc/d.conf").write_text(
        "timeout_ms = 1m30s\nsigterm = Stop\nscripts = OFF\npassword_file = password\n")
    lines = run("--config=etc/d.conf", "--print-config", KV_DELAY_MS_MAX="0.5s").stdout.splitlines()
    assert {"timeout_ms = 90000", "sigterm = stop", "scripts = no", "delay_ms_max = 500",
            "password_file = etc/password"} <= set(lines), lines
    assert "password_file = password" in run("--config=etc/d.conf", "--print-config",
                                             "--password-file=password").stdout
    fails(2, "or a duration", "0", KV_TIMEOUT_MS="5 fortnights")
    fails(2, "KV_STREAM_MB must be a number", "0", KV_STREAM_MB="5s")


def standalone(directory):
    """Without settings, it is one durable member. What belongs to a cluster never starts alone."""
    for count in (1, 2):
        with subprocess.Popen([PROGRAM, "0"], env=BASE, stdout=subprocess.PIPE,
                              text=True) as server:
            try:
                line = next(line for line in server.stdout if line.startswith("Serving on"))
                assert f"The data is in {os.path.realpath(directory)}/henge-" in line, line
                with Client(int(line.split()[2].removeprefix("127.0.0.1:"))) as client:
                    refused_select(client)
                    assert client("eval", "return redis.call('incr', KEYS[1])", 1, "n") == count
                    assert client("expire", "n", 10**6) == 1
            finally:
                server.kill()
    os.mkdir("member")
    Path("member/kv-1.storage").touch()
    fails(1, "did not create as a standalone server", "0", "--data-dir=member")
    os.makedirs("other/standalone-" + ("kv" if "rocks" in Path(PROGRAM).name else "rocks"))
    fails(1, "did not create as a standalone server", "0", "--data-dir=other")
    fails(2, "missing.conf", "--config=missing.conf")
    fails(2, "missing.conf", KV_CONFIG="missing.conf")
    for variable in ("HENGE_DATA_DIR", "HENGE_NAME", "HENGE_JION", "KV_CLIENT_BIND"):
        fails(2, "the client port is missing", **{variable: "x"})
    for arguments in (["0", "3"], ["0", "--join=127.0.0.1:1"], ["0", "--sigterm=stop"]):
        fails(1, "cannot start", *arguments)
    assert os.listdir("member") == ["kv-1.storage"]


def cluster_member(directory):
    """It needs a data_dir, a mode, and credentials for a port that other machines can reach."""
    def validate(*arguments, **changes):
        return run("--validate", "0", *arguments, **(member | changes))

    member = {"HENGE_KEY": "ab" * 32, "HENGE_DATA_DIR": directory, "HENGE_ADVERTISE": "127.0.0.1",
              "HENGE_TOPOLOGY_STORE": f"file://{directory}/t"}
    assert "HENGE_DATA_DIR" in validate(HENGE_DATA_DIR="").stderr
    assert ("MEMBERS" if IS_KV else "topology.store") in validate(HENGE_TOPOLOGY_STORE="").stderr
    for exposed in ("--bind=0.0.0.0:7946", "--client-bind=0.0.0.0", "--client-bind=::"):
        done = validate(exposed, KV_PASWORD_FILE="etc/password")
        assert done.returncode == 2 and "requires no credentials" in done.stderr, done
        for remedy in ({"KV_PASSWORD_FILE": "etc/password"}, {"KV_INSECURE_CLIENTS": "true"}):
            assert (done := validate(exposed, **remedy)).returncode == 0, done
    assert run("--config=a.conf", "--validate", "--client-bind=0.0.0.0").returncode == 0  # insecure
    for closed in ("127.0.0.2", "::1"):
        done = validate("--bind=0.0.0.0:7946", KV_CLIENT_BIND=closed)
        assert done.returncode == 0, done


def refused_select(client):
    """Like ioredis, the client carries on after the error."""
    assert "only database 0" in client("select", 1)
    for command in ("get n", "set n 0", "del n", "mget n m", "eval return 1 n", "evalsha_ro a 0",
                    "script flush", "scan 0", "export 0", "keys *", "dbsize", "flushdb", "flushall",
                    "watch n"):
        assert "SELECT was refused" in client(*command.split()), command
    *_, aborted, pong = client.pipeline([["multi"], ["set", "n", 0], ["exec"], ["ping"]])
    assert aborted.startswith("-EXECABORT") and pong == "PONG"
    assert client("select", 0) == "OK"
    for attempt in [["multi"], ["select", 1], ["exec"]], [["select", 1, 2]]:
        *_, refusal, read = client.pipeline([*attempt, ["get", "n"]])
        assert refusal.startswith("-E") and "SELECT was refused" in read, attempt
        assert client("select", 0) == "OK"


def standalone_on_another_address():
    """It needs a password and a named directory, and creates nothing without them."""
    bind, password, data = "--client-bind=127.0.0.2", "--password-file=etc/password", "--data-dir=d"
    files = set(os.listdir())
    for others in ([], [password], [data], [data, "--password-file="], [password, "--data-dir="]):
        fails(1, "needs both --password-file and --data-dir", "0", bind, *others)
    fails(1, "did not create as a standalone server", "0", bind, password, "--data-dir=member")
    assert set(os.listdir()) == files
    fails(1, "contains no password", "0", bind, data, "--password-file=/dev/null")
    fails(2, "the client port is missing", password, data, KV_CLIENT_BIND="127.0.0.2")
    fails(2, "the client port is missing", "--client-bind=", password, data)
    fails(2, "the client port is missing", bind, password, data, "--insecure")
    with subprocess.Popen([PROGRAM, "0", bind, password, data], env=BASE, stdout=subprocess.PIPE,
                          text=True) as server:
        try:
            line = next(line for line in server.stdout if line.startswith("Serving on"))
            with Client(int(line.split()[2].removeprefix("127.0.0.2:")), "127.0.0.2") as client:
                assert client("incr", "n").startswith("-NOAUTH")
                assert client.pipeline([("auth", "secret"), ("incr", "n")]) == ["OK", 1]
        finally:
            server.kill()


def warnings(directory):
    """What released versions ignored does not prevent a start, and the file's settings apply."""
    ignored = {"HENGE_DATADIR": "did you mean HENGE_DATA_DIR",
               "KV_TIMEOUT": "did you mean KV_TIMEOUT_MS",
               "KV_ZONE": "did you mean HENGE_ZONE", "HENGE_CONFIG": "did you mean KV_CONFIG",
               "HENGE_LOG_LEVEL": "is invalid", "KV_PASWORD_FILE": "did you mean KV_PASSWORD_FILE",
               "KV_SHARDS" if IS_KV else "KV_MAP_MB": "is ignored"}
    with open("a.conf", "a") as file:
        file.write(f"log_format = json\nlog_level = error\ncontrol = {directory}/one.sock\n"
                   "announce_port = 1\n")
    server = Process("one", f"{directory}/one.log")
    server.launch([PROGRAM, "--config=a.conf"], env=BASE | dict.fromkeys(ignored, "x"),
                  stdout=subprocess.DEVNULL)
    until(lambda: not os.path.exists("one.sock") and f"no control socket\n{server.log()}")
    server.kill()
    messages = [json.loads(line)["message"] for line in server.log().splitlines()]
    for name, advice in ignored.items():
        assert any(f" {name} " in each and advice in each for each in messages), (name, messages)
    assert any("ignored without cluster_port" in each for each in messages), messages


def service(directory):
    """A restarted member is ready once it has caught up, and a twin exits as a conflict."""
    def await_message(text):
        while text not in manager.recv(1024).decode():
            pass

    with KvCluster(PROGRAM, directory, controlled=True, logged=True, PRESET="local") as cluster, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("notify")
        manager.settimeout(PATIENCE_S)
        member = cluster.members[2]
        member.stop(signal.SIGINT)
        member.spawn(NOTIFY_SOCKET=f"{directory}/notify")
        await_message("READY=1")
        own = json.loads(member.henge("--json", "info").stdout)["topology"]["self"]
        assert (own["status"], own["presence"]) == ("UP", "recorded"), own
        await_message("STATUS=serving")
        twin = cluster.add("twin", member.zone)
        done = twin.run_to_exit(HENGE_NAME=member.name, KV_EXIT_CODE_ON_CONFLICT="3")
        assert done.returncode == 3, done
        member.signal(signal.SIGINT)
        await_message("STOPPING=1")


with tempfile.TemporaryDirectory(prefix="henge-kv.", ignore_cleanup_errors=True) as scratch:
    os.chdir(scratch)
    sources(scratch)
    mistakes()
    syntax()
    standalone(scratch)
    cluster_member(scratch)
    standalone_on_another_address()
    warnings(scratch)
    service(scratch)
