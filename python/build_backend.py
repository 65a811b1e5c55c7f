"""The build backend that pip calls (PEP 517). scripts/build/wheel.mjs does the work."""

import os
import shutil
import subprocess


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    node = shutil.which(os.environ.get("ODRADEK_NODE") or "node")
    if node is None:
        raise SystemExit("Building Odradek needs Node.js with npm: install it from https://nodejs.org, and try again.")

    # The build runs npm, which is installed beside Node.
    env = {**os.environ, "PATH": os.path.dirname(node) + os.pathsep + os.environ.get("PATH", "")}
    command = [node, "scripts/build/wheel.mjs", "--out", wheel_directory]
    output = subprocess.run(command, env=env, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout
    return os.path.basename(output.splitlines()[-1])


class UnsupportedOperation(Exception):
    """Tells a build frontend to build the wheel directly from the repository."""


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("Odradek has no source distribution: build a wheel instead.")
