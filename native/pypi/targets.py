"""The systems that there are wheels for, and the compiled parts for each."""
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
from glob import glob
from typing import NamedTuple


class Target(NamedTuple):
    tag: str
    """As pip knows the platform. It is no older than Node's own wheel and zeromq's binary require."""
    zeromq: str
    """Folder of zeromq's compiled part, below build/ of its package."""
    zig: str
    """As zig names it."""


WRITER = "writer.abi3.so"
LINUX, MAC = "linux/%s/node/%s-127-Release", "darwin/%s/node/libc-115-Release"
TARGETS = [
    Target("manylinux_2_28_x86_64", LINUX % ("x64", "glibc"), "x86_64-linux-gnu.2.28"),
    Target("manylinux_2_28_aarch64", LINUX % ("arm64", "glibc"), "aarch64-linux-gnu.2.28"),
    Target("musllinux_1_2_x86_64", LINUX % ("x64", "musl"), "x86_64-linux-musl"),
    Target("musllinux_1_2_aarch64", LINUX % ("arm64", "musl"), "aarch64-linux-musl"),
    Target("macosx_15_0_x86_64", MAC % "x64", "x86_64-macos.13.0"),
    Target("macosx_14_0_arm64", MAC % "arm64", "aarch64-macos.13.0"),
]


class NotSupported(Exception):
    """No compiled part of zeromq is for this machine."""


def this_machine() -> Target:
    """The one that pip installs on, with the platform that this Python calls its own."""
    if sys.platform == "win32":
        raise NotSupported("rankzero does not run on Windows; install it in WSL")
    system, machine = os.uname().sysname, os.uname().machine.replace("arm64", "aarch64")
    part = "macos" if system == "Darwin" else "linux-gnu" if _has_glibc() else "linux-musl"
    for target in TARGETS:
        if target.zig.startswith("%s-%s" % (machine, part)) and system in ("Darwin", "Linux"):
            platform = sysconfig.get_platform().replace("-", "_").replace(".", "_")
            return target._replace(tag=platform)
    raise NotSupported("rankzero runs on Linux and macOS, on x86-64 and ARM64; this is %s on %s" % (
        system, os.uname().machine,
    ))


def _has_glibc() -> bool:
    try:
        return (os.confstr("CS_GNU_LIBC_VERSION") or "").startswith("glibc")
    except (AttributeError, OSError, ValueError):
        return False


def compiled_parts(root: str, modules: str, folder: str, target: Target, cross: bool) -> dict[str, bytes]:
    """zeromq's and our own, by their names; `folder` is the build's own.

    `cross`: with zig, for `target` wherever this runs; else with this machine's compiler, if it has one.
    """
    zeromq = os.path.join(modules, "zeromq", "build", target.zeromq, "addon.node")
    shutil.copy(zeromq, os.path.join(folder, "zeromq.node"))
    if not cross:
        compiler = shlex.split(os.environ.get("CC") or "cc")
        _compile_own(root, modules, folder, compiler, sys.platform == "darwin")
    else:
        zig = [sys.executable, "-m", "ziglang", "cc", "-target", target.zig]
        if not _compile_own(root, modules, folder, zig, "macos" in target.zig):
            raise NotSupported("zig could not compile for %s" % target.zig)
        if "musl" in target.zig:
            _stand_in(zig, folder)
    parts = {}
    for name in os.listdir(folder):
        with open(os.path.join(folder, name), "rb") as file:
            parts[name] = file.read()
    return parts


def _stand_in(zig: list[str], folder: str) -> None:
    """Empty libraries in place of the C++ runtime, beside zeromq's part, which asks for it by name.

    A fresh Alpine has none. Node has brought its own, under other names, and all symbols are found there.
    """
    for name in ("libstdc++.so.6", "libgcc_s.so.1"):
        subprocess.run(
            [*zig, "-shared", "-nostdlib", "-s", "-Wl,-soname,%s" % name, "-o", name, "-xc", os.devnull],
            cwd=folder, check=True,
        )
    patchelf = os.path.join(os.path.dirname(sys.executable), "patchelf")
    subprocess.run([patchelf, "--set-rpath", "$ORIGIN", "zeromq.node"], cwd=folder, check=True)


def _compile_own(root: str, modules: str, folder: str, compiler: list[str], is_mac: bool) -> bool:
    """The addon and Python's C writer. rankzero works without them, too: lib/base/native.ts, native.py."""
    # Relative, so that no path of this machine gets into the file.
    sources = sorted(os.path.relpath(path, root) for path in glob(os.path.join(root, "native", "*.c")))
    compiler = [
        *compiler, "-std=gnu23", "-O2", "-fPIC", "-shared", "-fvisibility=hidden",
        *(["-undefined", "dynamic_lookup"] if is_mac else ["-s"]),
    ]
    headers = os.path.join(modules, "node-api-headers", "include")
    addon = ["-I", headers, "-o", os.path.join(folder, "rankzero.node"), *sources]
    writer = ["-fno-plt", "-o", os.path.join(folder, WRITER), "native/python/writer.c", "native/crc32.c"]
    return (
        _compile(root, compiler, addon, "without the addon each log() is one write to a file")
        and _compile(root, compiler, writer, "without the C writer log() in Python is slower")
    )


def _compile(root: str, compiler: list[str], arguments: list[str], otherwise: str) -> bool:
    if shutil.which(compiler[0]) is None:
        why = "no C compiler (%s)" % compiler[0]
    else:
        done = subprocess.run(
            [*compiler, *arguments], cwd=root, stderr=subprocess.PIPE, text=True, check=False,
        )
        if done.returncode == 0:
            return True
        why = "%s failed: %s" % (compiler[0], done.stderr.strip().split("\n")[0])
    print("rankzero: %s; %s" % (why, otherwise))
    return False
