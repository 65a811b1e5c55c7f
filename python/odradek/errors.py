from collections.abc import Mapping


class OdradekError(Exception):
    """The host rejected a call. `code`, `reason` and `details` are those of the error of `startKafka()`."""

    def __init__(
        self, message: str, code: str = "", reason: str | None = None, details: Mapping[str, object] | None = None
    ) -> None:
        super().__init__(message)
        self.code = code
        self.reason = reason
        self.details = details or {}


class HostError(Exception):
    """The host process could not start, has exited, or did not reply in time."""
