#!/usr/bin/env python3
"""Files with secrets on read-only mounts, in a key rotation, and under a running daemon.

Runs in private namespaces, with its own /run. Exits with 77 if this machine does not allow them.
"""
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import Daemon, henge  # noqa: E402
from tests.harness.namespaces import enter_namespaces, shell  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

FLAGS = "--config", "conf", "--name", "n", "--bind", "127.0.0.1:0", "--data-dir", "/run/data"


def refusal(*flags):
    """Returns why --validate fails, or ""."""
    done = subprocess.run([f"{TOOLS}/henged", "--validate", "--control", "/run/n.sock", *flags],
                          capture_output=True, text=True)
    assert done.returncode in (0, 2), done
    return done.stderr if done.returncode else ""


def mount_secret(directory):
    """Lays the volume out as Kubernetes does, with its default mode."""
    shell(f"""set -e; mkdir -p {directory}; mount -t tmpfs none {directory}; cd {directory}
        mkdir ..1; install -m 644 /run/key ..1; ln -s ..1 ..data; ln -s ..data/key key""")
    return f"{directory}/key"


def make_read_only(mount_point):
    shell(f"mount -o remount,bind,ro {mount_point}")


def mounts():
    key = mount_secret("/run/secrets/pod")
    assert "mount it read-only" in refusal("--key-file", key)
    make_read_only("/run/secrets/pod")
    assert not refusal("--key-file", key)

    # Docker Compose mounts a single file, which may be on the same file system.
    shell("""set -e; install -m 444 key source; touch secrets/file
        mount --bind source secrets/file""")
    make_read_only("/run/secrets/file")
    assert not refusal("--key-file", "/run/secrets/file")

    key = mount_secret("/run/secrets-other")
    make_read_only("/run/secrets-other")
    os.symlink(key, "/run/secrets/link")
    for path in key, "/run/secrets/link":
        text = refusal("--key-file", path)
        assert "defaultMode" in text and "chmod" not in text, text

    # With ProtectSystem=strict, /run is read-only for a service, but still the host's.
    shell("install -m 644 key secrets/plain && mount -o remount,bind,ro /run")
    assert "every user" in refusal("--key-file", "/run/secrets/plain")
    shell("mount -o remount,bind,rw /run")


def await_status(daemon, words, is_present=True):
    until(lambda: ((done := daemon.henge("status", "--json")).stdout == "" or
                   (words in done.stdout) != is_present) and done)


def rotation(daemon):
    shell("install -m 644 key old")
    assert henge("keygen", "--like", "old", "new").returncode == 0
    for step in "install", "use":
        os.chmod("new", 0o644)
        done = daemon.henge("keys", step, "new")
        assert done.returncode == 1 and "chmod o-rw" in done.stderr, done
        os.chmod("new", 0o640)
        assert daemon.henge("keys", step, "new").returncode == 0
    assert daemon.henge("keys", "remove", "old").returncode == 0
    Path("half").write_text("key = " + "0" * 64)
    assert "key and ring_salt" in henge("keygen", "--like", "half").stderr


def restored_keys(daemon):
    """A restore has lost the modes of the files in data_dir."""
    daemon.close()
    shell("chmod 644 data/n.keys && cp data/n.keys data/n.keys.unused")
    shell("mount --bind data/n.keys data/n.keys")
    make_read_only("data/n.keys")
    done = subprocess.run([f"{TOOLS}/henged", "--control", "/run/n.sock", *FLAGS],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode != 0 and "its mode cannot be changed" in done.stderr, done
    shell("umount data/n.keys")
    daemon.start(*FLAGS)
    await_status(daemon, "secret_exposed", is_present=False)
    for path in "data/n.keys", "data/n.keys.unused":
        assert os.stat(path).st_mode & 0o777 == 0o600, path


def config_file(daemon):
    original = Path("conf").read_text()
    Path("conf").write_text(Path("new").read_text())
    assert "every user" in refusal("--config", "conf")
    await_status(daemon, "secret_exposed")
    assert daemon.henge("reload").returncode == 1
    Path("conf").write_text(original)
    await_status(daemon, "secret_exposed", is_present=False)


enter_namespaces()
os.umask(0o022)
shell("mount -t tmpfs -o mode=755 none /run")
os.chdir("/run")
henge("keygen", "key").check_returncode()
mounts()
Path("conf").write_text("key_file = key\n")
os.mkdir("data")
node = Daemon("n")
try:
    node.start(*FLAGS)
    await_status(node, "secret_exposed", is_present=False)
    rotation(node)
    config_file(node)
    restored_keys(node)
finally:
    node.close()
