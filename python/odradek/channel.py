"""The parent's end of `odradek test-host`. Every call ends: with a reply, with the host's exit, or at a deadline."""

import itertools
import json
import os
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import IO, Any

from .errors import HostError, OdradekError

_PROTOCOL = 1
_LINE_BYTES_MAX = 1024 * 1024
_GREETING_ID = 0
_OUTPUT_LINES_KEPT = 50
_EXIT_TIMEOUT_S = 10

_open_channels: set[Channel] = set()


class Channel:
    """Several threads may call at the same time. A fork cannot, because it lacks the threads that read the replies."""

    def __init__(self, command: Sequence[str], timeout_s: float) -> None:
        self.is_inherited = False
        self._timeout_s = timeout_s
        self._ids = itertools.count(_GREETING_ID + 1)
        self._output: deque[str] = deque(maxlen=_OUTPUT_LINES_KEPT)
        self._writing = threading.Lock()
        # Guards the two fields below it.
        self._changed = threading.Condition()
        self._replies: dict[int, dict[str, Any]] = {}
        self._failure: str | None = None

        # In its own session, the host survives Ctrl-C, so the teardown of the tests can still use their brokers.
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, start_new_session=True)
        assert self._process.stdin is not None
        self._input = self._process.stdin
        _open_channels.add(self)
        readers = [
            _start_thread(_read_lines, self._process.stdout, self._on_reply),
            _start_thread(_read_lines, self._process.stderr, self._on_output),
        ]
        self._watcher = _start_thread(self._watch_exit, readers)

        try:
            protocol = self._wait(_GREETING_ID, "its startup", timeout_s)["protocol"]
            if protocol != _PROTOCOL:
                raise HostError(f"The test host uses protocol {protocol}, but this package needs {_PROTOCOL}.")
        except BaseException:
            self.close()
            raise

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def failure(self) -> str | None:
        """How the host has ended, or None while it runs."""
        return self._failure

    def call(self, method: str, params: Mapping[str, object], extra_time_s: float = 0) -> Any:
        if self.is_inherited:
            raise HostError("A forked process cannot control its parent's broker: start a broker after the fork.")

        request_id = next(self._ids)
        line = json.dumps({"id": request_id, "method": method, "params": params}, allow_nan=False).encode()
        # The host's reply to a longer line could not carry the request's id.
        if len(line) > _LINE_BYTES_MAX:
            raise OdradekError(f"A request may have at most {_LINE_BYTES_MAX} bytes", "INPUT_INVALID")

        # If the pipe is broken or closed, the wait reports the host's exit.
        with self._writing, suppress(OSError, ValueError):
            self._input.write(line + b"\n")
            self._input.flush()

        reply = self._wait(request_id, method, self._timeout_s + extra_time_s)
        if error := reply.get("error"):
            raise OdradekError(error["message"], error["code"], error.get("reason"), error.get("details"))
        return reply["result"]

    def close(self) -> None:
        if self.is_inherited:
            return
        _open_channels.discard(self)
        with suppress(OSError):
            self._input.close()
        self._watcher.join(_EXIT_TIMEOUT_S)
        self._process.kill()
        self._watcher.join()

    def disown(self) -> None:
        """Releases a fork's copy of the host's input, so that the input ends when the parent closes it."""
        self.is_inherited = True
        # Closing the stream would take its lock, which a thread of the parent may have held during the fork.
        with suppress(OSError, ValueError), open(os.devnull, "wb") as nowhere:
            os.dup2(nowhere.fileno(), self._input.fileno(), inheritable=False)

    def _wait(self, request_id: int, what: str, timeout_s: float) -> dict[str, Any]:
        with self._changed:
            if not self._changed.wait_for(lambda: request_id in self._replies or self._failure, timeout_s):
                # Otherwise each later call might wait just as long.
                self._fail(f"did not finish {what} within {timeout_s:g} s, and was killed")
                self._process.kill()
            if request_id in self._replies:
                return self._replies.pop(request_id)
            raise HostError(self._failure)

    def _on_reply(self, line: str) -> None:
        try:
            message = json.loads(line)
        except ValueError:
            message = None

        is_object = isinstance(message, dict)
        if is_object and "protocol" in message:
            request_id = _GREETING_ID
        elif is_object and isinstance(message.get("id"), int) and ("result" in message or "error" in message):
            request_id = message["id"]
        else:
            # A wrapper of Node, or a module in NODE_OPTIONS, can print before the host has reserved its output.
            self._on_output(line)
            return

        with self._changed:
            self._replies[request_id] = message
            self._changed.notify_all()

    def _on_output(self, line: str) -> None:
        with self._changed:
            self._output.append(line)
        # pytest captures this, and shows it with a failed test.
        with suppress(OSError, ValueError):
            sys.stderr.write(line)

    def _watch_exit(self, readers: Sequence[threading.Thread]) -> None:
        code = self._process.wait()
        # A child of the host may keep the pipes open.
        for reader in readers:
            reader.join(1)
        self._fail(f"was killed by signal {-code}" if code < 0 else f"exited with code {code}")

    def _fail(self, what: str) -> None:
        with self._changed:
            output = f" Its last output:\n{''.join(self._output)}" if self._output else ""
            self._failure = self._failure or f"Odradek's test host {what}.{output}"
            self._changed.notify_all()


def _disown_channels() -> None:
    for channel in _open_channels:
        channel.disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_channels)


def _read_lines(stream: IO[bytes], on_line: Callable[[str], None]) -> None:
    with stream:
        for line in stream:
            on_line(line.decode(errors="replace"))


def _start_thread(target: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(target=target, args=args, name="odradek", daemon=True)
    thread.start()
    return thread
