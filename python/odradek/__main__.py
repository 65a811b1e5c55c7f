"""`python -m odradek exec -- COMMAND`. The wheel installs no `odradek` script, which would shadow npm's."""

import os
import signal
import subprocess
import sys

from .errors import HostError
from .node import odradek_command

# As with `env`, this code distinguishes a failure of `exec` from one of its command.
_CANNOT_START = 125


def main() -> int:
    try:
        command = [*odradek_command(), *sys.argv[1:]]
    except HostError as error:
        print(error, file=sys.stderr)
        return _CANNOT_START

    if os.name == "nt":
        # Windows cannot replace a process, and its console sends Ctrl-C to the child too.
        signal.signal(signal.SIGINT, lambda *_: None)
        return subprocess.call(command)
    os.execv(command[0], command)


if __name__ == "__main__":
    sys.exit(main())
