"""Two ways to build the images and to run commands in them. Both need the test's private /run.

Each engine has `config(image)` in the OCI's format, `create(image)`, which returns a new container
and its root directory, and `command(...)`, which wraps a command so that it runs in a container."""
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.harness import ROOT

HERE = Path(__file__).resolve().parent
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def output(*command):
    return subprocess.check_output(command, text=True).strip()


def new_directory():
    path = Path(tempfile.mkdtemp(dir="/run"))
    path.chmod(0o755)
    return path


class Buildah:
    """The real images, which tests/shipping/images has built."""

    def config(self, image):
        return json.loads(output("buildah", "inspect", "--type=image", image))["Docker"]["config"]

    def create(self, image):
        container = output("buildah", "from", "--pull-never", image)
        return container, Path(output("buildah", "mount", container))

    def command(self, container, hostname, environment, mounts, words):
        return ["buildah", "run", "--isolation=chroot", "--cap-drop=all", "--no-hosts",
                f"--hostname={hostname}",
                *(f"--env={name}={value}" for name, value in environment.items()),
                *(f"--volume={source}:{target}" for target, source in mounts.items()),
                container, "--", *words]


def instructions(dockerfile):
    joined = re.sub(r"(?m)^#.*\n", "", dockerfile).replace("\\\n", "")
    return [line.split(maxsplit=1) for line in joined.splitlines() if line.strip()]


def overlay(layers):
    """Returns a writable view of the layers, and the directory that receives its changes."""
    root, changes, work = new_directory(), new_directory(), new_directory()
    output("mount", "-t", "overlay", "overlay", root, "-o",
           f"lowerdir={':'.join(map(str, layers))},upperdir={changes},workdir={work}")
    return root, changes


def in_root(root, config, environment, mounts, words):
    script = ["set -e"]
    for target, source in ({"/dev": "/dev", "/proc": "/proc"} | mounts).items():
        script.append(shlex.join(["mount", "--rbind", "-o", "X-mount.mkdir", str(source),
                                  f"{root}{target}"]))
    return ["unshare", "--mount", "sh", "-c", "\n".join([*script, 'exec "$@"']), "sh",
            "chroot", f"--userspec={config['User']}", root, "env", "-i", "-C", config["WorkingDir"],
            *config["Env"], *(f"{name}={value}" for name, value in environment.items()), *words]


class Stage:
    def __init__(self):
        self.layers, self.arguments = ("/",), {}
        self.config = {"User": "0:0", "WorkingDir": "/", "Env": [f"PATH={PATH}"]}


class Replay:
    """Executes each Dockerfile with an overlay of this machine as the base image. The programs in
    stand-ins/ replace the downloads and the compilation, so an image takes seconds."""

    def __init__(self, build):
        self.build_directory, self.images, self.cache = build, {}, {}
        self.context, self.stand_ins = new_directory(), new_directory()
        for program in ("stand-ins/apt-get", "stand-ins/cmake", "stand-ins/micromamba",
                        "stand-ins/useradd"):
            shutil.copy(HERE / program, self.stand_ins)
        ignored = [f"--exclude=./{name}" for name in (ROOT / ".dockerignore").read_text().split()]
        archive = subprocess.check_output(["tar", "-C", ROOT, *ignored, "-c", "."])
        subprocess.run(["tar", "-C", self.context, "-x"], input=archive, check=True)

    def build(self, image, dockerfile, **arguments):
        stages, stage = {}, Stage()
        for keyword, text in instructions(dockerfile):
            if keyword == "FROM":
                stage = stages[text.split()[-1]] = Stage()
            elif keyword == "ARG":
                name, default = text.split("=")
                stage.arguments[name] = arguments.get(name, default)
            elif keyword == "RUN":
                self.add_layer(stage, text)
            elif keyword == "COPY":
                self.copy(stage, stages, *text.split())
            elif keyword == "WORKDIR":
                self.add_layer(stage, f"rm -rf {text} && mkdir {text}")
                stage.config["WorkingDir"] = text
            elif keyword == "ENV":
                stage.config["Env"] += shlex.split(text)
            elif keyword == "USER":
                stage.config["User"] = text
            elif keyword in ("CMD", "ENTRYPOINT"):
                stage.config[keyword.title()] = json.loads(text)
            elif keyword == "HEALTHCHECK":
                stage.config["Healthcheck"] = {"Test": ["CMD", *json.loads(text.split("CMD")[1])]}
            elif keyword == "VOLUME":
                stage.config["Volumes"] = {text: {}}
            else:
                assert keyword == "EXPOSE", f"the replay does not implement {keyword}"
        self.images[image] = stage
        self.check_libraries(image, stage)

    def copy(self, stage, stages, *words):
        *sources, target = words
        origin = self.context
        if sources[0].startswith("--from="):
            origin = overlay(stages[sources.pop(0).removeprefix("--from=")].layers)[0]
        paths = [f"/run/origin/{each}" + "/." * os.path.isdir(f"{origin}/{each}")
                 for each in sources]
        directory = os.path.dirname(target) or "."
        self.add_layer(stage, f"mkdir -p {directory} && cp -r {' '.join(paths)} {target}", origin)

    def add_layer(self, stage, script, origin=None):
        key = (stage.layers, script, origin, *stage.arguments.items())
        if key not in self.cache:
            root, self.cache[key] = overlay(stage.layers)
            mounts = {"/run/stand-ins": self.stand_ins, "/run/built": self.build_directory,
                      "/run/origin": origin or new_directory()}
            environment = stage.arguments | {"PATH": f"/run/stand-ins:{PATH}"}
            done = subprocess.run(
                in_root(root, stage.config, environment, mounts, ["sh", "-c", script]),
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            assert done.returncode == 0, f"{script}\n{done.stdout[-3000:]}"
            output("umount", root)
        stage.layers = (self.cache[key], *stage.layers)

    def check_libraries(self, image, stage):
        """This machine has every library, but the image has only what it copies or installs."""
        files = [path for layer in stage.layers[:-1] for path in layer.rglob("*") if path.is_file()]
        requests = ["libc6", *(word for path in files if path.name == "apt-get-arguments"
                               for word in path.read_text().split())]
        needed = {name for path in files if path.read_bytes().startswith(b"\x7fELF") for name in
                  re.findall(r"NEEDED.*\[(.*)]", output("readelf", "--dynamic", path))}
        for library in needed - {path.name for path in files}:
            found = subprocess.run(["dpkg", "-S", f"*/{library}"], capture_output=True, text=True)
            owners = re.findall(r"(?m)^(\S+?)(?:t64)?:", found.stdout)
            assert any(re.fullmatch(request, owner) for request in requests for owner in owners), \
                f"the image {image} lacks {library}, from {owners}"

    def config(self, image):
        return self.images[image].config

    def create(self, image):
        root = overlay(self.images[image].layers)[0]
        return (root, self.config(image)), root

    def command(self, container, hostname, environment, mounts, words):
        hidden = {self.build_directory: new_directory()}  # it is in the programs' library path
        return ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', hostname,
                *in_root(*container, environment, mounts | hidden, words)]
