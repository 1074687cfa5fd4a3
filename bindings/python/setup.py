"""Builds libhenge with CMake from the enclosing repository, and bundles it next to the package.

With HENGE_USE_SYSTEM=1, or without the C sources, the package uses an installed libhenge instead.
HENGE_REPLICATION=OFF builds a smaller library. It is not the default, because an installed
libhenge-admin, which henge_admin loads, calls the managed topology in the bundled library.
"""
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

ROOT = Path(__file__).resolve().parent.parent.parent
PREREQUISITES = (
    "Building libhenge requires GCC 16 or Clang 22, CMake 4.4, pkg-config, and the headers of "
    "liburing, libsodium, Concurrency Kit and xxHash. On Debian, with the compiler and CMake in "
    "place: apt install ninja-build pkgconf liburing-dev libsodium-dev libck-dev libxxhash-dev")


def cmake(*arguments: str) -> None:
    try:
        subprocess.run(["cmake", *arguments], check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise SystemExit(f"error: cannot build libhenge: {error}\n{PREREQUISITES}") from error


class BuildLibrary(build_ext):
    """Packages the library as an extension module, which gives the wheel its platform tag."""

    def build_extension(self, extension: Extension) -> None:
        options = ["-DHENGE_LIBRARY_ONLY=ON",
                   "-DHENGE_REPLICATION=" + (os.environ.get("HENGE_REPLICATION") or "AUTO"),
                   "-DCMAKE_BUILD_TYPE=" + os.environ.get("CMAKE_BUILD_TYPE", "Release")]
        if "CMAKE_GENERATOR" not in os.environ and shutil.which("ninja"):
            options.append("-GNinja")
        jobs = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or str(len(os.sched_getaffinity(0)))
        destination = Path(self.get_ext_fullpath(extension.name))
        destination.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory() as build:
            cmake("-S", str(ROOT), "-B", build, *options)
            cmake("--build", build, "--target", "henge_shared", "--parallel", jobs)
            shutil.copy(Path(build, "libhenge.so"), destination)


has_sources = (ROOT / "include/henge/henge.h").exists()
is_bundled = has_sources and os.environ.get("HENGE_USE_SYSTEM") != "1"
setup(packages=["henge"], py_modules=["henge_admin"],
      ext_modules=[Extension("_libhenge", sources=[])] if is_bundled else [],
      cmdclass={"build_ext": BuildLibrary})
