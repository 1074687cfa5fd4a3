"""Store processes, each in its own network namespace on one bridge, and their clients."""
import array
import json
import os
import subprocess

from tests.harness.daemons import henge
from tests.harness.process import Process, henge_variables
from tests.harness.resp import Client, parse_info


class Store(Process):
    def __init__(self, number, program, size, keep_ms, settings):
        super().__init__(f"n{number}", f"n{number}.log", f"10.0.0.{number}")
        self.program, self.size, self.keep_ms = program, size, keep_ms
        self.is_new = True
        self.settings = settings | {
            "NAME": self.name, "BIND": self.host + ":7946", "INSECURE": "yes",
            "DATA_DIR": os.path.abspath(self.name)}
        os.mkdir(self.name)

    def spawn(self, seeds, *arguments):
        settings = self.settings | {
            "JOIN": ",".join(seed.host + ":7946" for seed in seeds if seed is not self)}
        if self.is_new:
            settings["TOPOLOGY_INIT_MEMBERS"], self.is_new = self.size, False
        self.launch([self.program, *arguments], text=True, stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE, env=os.environ | henge_variables(settings))

    def info(self):
        return parse_info(self.ask(["info"])[0])


class FileStore(Store):
    """A process of file_store.c."""
    COPIES_REPORTED = 3

    def start(self, seeds):
        self.spawn(seeds, self.name + ".data", self.size, self.keep_ms)

    def ask(self, commands):
        print(*commands, sep="\n", file=self.process.stdin, flush=True)
        replies = [self.process.stdout.readline() for _ in commands]
        assert all(replies), f"{self.name} has exited"
        return replies

    def write(self, keys, value):
        """Maps each acknowledged key to the number of owners known to have stored it."""
        replies = map(str.split, self.ask([f"set {key} {value}" for key in keys]))
        return {int(key): 3 if result == "all" else 2
                for key, result in replies if result != "failed"}

    def start_drain(self):
        print("drain", file=self.process.stdin, flush=True)

    def owned(self):
        return set(map(int, self.ask(["owned"])[0].split()))

    def stored(self):
        """Returns the value of each key on disk, or 0."""
        with open(self.name + ".data", "rb") as file:
            return array.array("I", file.read())


class Kv(Store):
    """A process of kv."""
    COPIES_REPORTED = 2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.settings.setdefault("CONTROL", os.path.abspath(self.name + ".sock"))

    def show(self, *command):
        shown = henge("-s", self.settings["CONTROL"], *command, "--json")
        assert shown.stdout, shown
        return json.loads(shown.stdout)

    def keys_that_need(self, members, keys):
        """Returns the keys that have no quorum of owners without these members."""
        names = {member.name for member in members}
        shown = henge("-s", self.settings["CONTROL"], "lookup", "--stdin", "--count", 3,
                      text="".join(f"k{key}\n" for key in keys))
        lines = shown.stdout.splitlines()
        assert len(lines) == len(keys), shown
        return {key for key, line in zip(keys, lines) if len(names & set(line.split())) >= 2}

    def start(self, seeds):
        self.spawn(seeds, 7001, self.size)
        self.link = None
        assert self.process.stdout.readline(), f"{self.name} does not start"

    def ask(self, commands):
        self.link = self.link or Client(7001, self.host)
        self.link.send(commands)
        return [self.link.reply() for _ in commands]

    def write(self, keys, value):
        replies = self.ask([f"set k{key} {value}" for key in keys])
        return {key: 2 for key, reply in zip(keys, replies) if reply == "OK"}

    def read(self, keys):
        return dict(zip(keys, self.ask([f"get k{key}" for key in keys])))

    def count(self):
        return self.ask(["dbsize"])[0]
