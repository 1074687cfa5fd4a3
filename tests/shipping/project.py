"""A group of containers on the test's bridge, which share volumes and know each other by name."""
import itertools
import os
import signal
import subprocess
from pathlib import Path

from engines import new_directory, output
from tests.harness.namespaces import shell
from tests.harness.process import Process
from tests.harness.waiting import PATIENCE_S, until

NUMBERS = itertools.count(1)


class Project:
    def __init__(self, engine):
        self.engine, self.containers, self.directory = engine, [], new_directory()
        self.hosts = self.directory / "hosts"
        self.hosts.write_text("127.0.0.1 localhost\n")

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for container in self.containers:
            if failure:
                print(f"==> {container.hostname} <==\n{container.log()[-2000:]}")
            container.close()

    def volume(self, name, mount_point):
        """As in Docker, a new volume gets the owner of the directory that it covers."""
        path = self.directory / name
        if not path.exists():
            path.mkdir()
            if mount_point.exists():
                os.chown(path, mount_point.stat().st_uid, mount_point.stat().st_gid)
        return path

    def writable_volume(self, name):
        """As in a pod with fsGroup."""
        (self.directory / name).mkdir(exist_ok=True)
        (self.directory / name).chmod(0o777)
        return name


class Container(Process):
    """`volumes` maps paths in the container to the names of the project's volumes."""

    def __init__(self, project, image, hostname, *, entrypoint=None, arguments=None,
                 environment=(), volumes=(), aliases=()):
        number = next(NUMBERS)
        super().__init__(f"c{number}", f"/run/c{number}.log", f"10.0.0.{number}")
        shell(f"""set -e; ip -n {self.name} link set wire down
            ip -n {self.name} link set wire name eth0 up""")
        self.engine, self.hostname, self.environment = project.engine, hostname, dict(environment)
        self.config = self.engine.config(image)
        self.handle, self.root = self.engine.create(image)
        default = [] if entrypoint else self.config.get("Cmd") or []
        self.words = (entrypoint or self.config.get("Entrypoint") or []) + (arguments or default)
        own = {path: f"{self.name}-{Path(path).name}" for path in self.config.get("Volumes") or ()}
        own["/dev/shm"] = project.writable_volume(f"{self.name}-shm")
        self.mounts = {path: project.volume(name, Path(f"{self.root}{path}"))
                       for path, name in (own | dict(volumes)).items()}
        self.mounts["/etc/hosts"] = project.hosts
        with open(project.hosts, "a") as hosts:
            hosts.writelines(f"{self.host} {name}\n" for name in (hostname, *aliases))
        project.containers.append(self)

    def command(self, words):
        return self.engine.command(self.handle, self.hostname, self.environment, self.mounts, words)

    def start(self):
        self.launch(self.command(self.words))
        return self

    def execute(self, *words):
        return subprocess.run(self.wrap(self.command(words)), text=True, timeout=PATIENCE_S,
                              stdin=subprocess.DEVNULL, capture_output=True)

    def await_success(self, *words):
        until(lambda: self.check() or (done := self.execute(*words)).returncode and done,
              interval_s=1)

    def await_log(self, text):
        until(lambda: text not in self.log() and (self.check() or f"'{text}' is not in the log"))

    def terminate(self):
        """Like `docker stop`. The main process is the oldest that is not one of the wrappers."""
        pids = sorted(map(int, output("ip", "netns", "pids", self.name).split()))
        main = next(pid for pid in pids
                    if "\nUid:\t0\t" not in Path(f"/proc/{pid}/status").read_text()
                    and not Path(f"/proc/{pid}/cmdline").read_text().startswith("buildah"))
        os.kill(main, signal.SIGTERM)
        self.await_exit()

    def close(self):
        pids = output("ip", "netns", "pids", self.name).split()
        subprocess.run(["kill", "-KILL", *pids], stderr=subprocess.DEVNULL)
        super().close()
