"""Finds the machine's Node, and the JavaScript that the wheel contains."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from .errors import HostError

_PACKAGE = Path(__file__).parent / "js" / "node_modules" / "odradek"
_VERSION_TIMEOUT_S = 60


def host_command() -> list[str]:
    oldest = json.loads((_PACKAGE / "package.json").read_bytes())["engines"]["node"].removeprefix(">=")
    return [_find_node(oldest), str(_PACKAGE / "lib" / "bin" / "odradek.mjs"), "test-host"]


def _find_node(oldest: str) -> str:
    def refuse(problem: str) -> HostError:
        return HostError(
            f"Odradek needs Node.js {oldest} or later, but {problem}. "
            "Install it from https://nodejs.org, or set ODRADEK_NODE to the path of such a Node."
        )

    chosen = os.environ.get("ODRADEK_NODE")
    node = shutil.which(chosen or "node")
    if node is None:
        raise refuse(f"ODRADEK_NODE is {chosen}, which is not a program" if chosen else "there is no node on the PATH")

    try:
        output = subprocess.run(
            [node, "--version"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=_VERSION_TIMEOUT_S,
        ).stdout.decode(errors="replace")
    except (OSError, subprocess.TimeoutExpired) as error:
        raise refuse(f"{node} does not run: {error}") from None

    version = re.search(r"^v(\d+)\.(\d+)\.\d+", output, re.MULTILINE)
    if version is None:
        raise refuse(f"{node} --version printed {output.strip()!r}")
    if tuple(map(int, version.groups())) < tuple(map(int, oldest.split("."))):
        raise refuse(f"{node} is {version[0]}")
    return node
