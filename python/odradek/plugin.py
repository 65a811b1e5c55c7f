"""The pytest fixtures. No process starts until a test uses one, and each pytest-xdist worker has its own host."""

from collections.abc import Iterator, Mapping
from typing import Any

import pytest

from .errors import HostError
from .kafka import Host, Kafka

_SESSION_KAFKA = pytest.StashKey[Kafka]()


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "kafka(**options): the options of the kafka fixture, such as brokers=3")


def pytest_runtest_setup(item: pytest.Item) -> None:
    # A replacement would lack the data of earlier tests, and other fixtures may have kept the old address.
    shared = item.config.stash.get(_SESSION_KAFKA, None)
    if shared and shared._channel.failure and "session_kafka" in getattr(item, "fixturenames", ()):
        raise HostError(f"The broker of session_kafka is lost. {shared._channel.failure}")


def pytest_runtest_call(item: pytest.Item) -> None:
    fixtures = getattr(item, "funcargs", None) or {}
    if "session_kafka" not in fixtures or "kafka" in fixtures:
        return
    shared = fixtures.get("kafka_options", {})
    if ignored := [name for name, value in _marker_options(item).items() if shared.get(name) != value]:
        item.warn(
            pytest.PytestWarning(
                f"pytest.mark.kafka does not apply to session_kafka, which ignores {', '.join(ignored)}. "
                "Use the kafka fixture, or override the kafka_options fixture."
            )
        )


def _marker_options(item: pytest.Item) -> dict[str, Any]:
    # The marker closest to the test comes first, and takes precedence.
    markers = reversed(list(item.iter_markers("kafka")))
    return {name: value for marker in markers for name, value in marker.kwargs.items()}


@pytest.fixture(scope="session")
def kafka_host() -> Iterator[Host]:
    """The process that runs the brokers. Its `start_kafka()` starts further clusters."""
    with Host() as host:
        yield host


@pytest.fixture(scope="session")
def kafka_options() -> Mapping[str, Any]:
    """Override this fixture to set the options of `kafka` and `session_kafka`."""
    return {}


@pytest.fixture
def kafka(request: pytest.FixtureRequest, kafka_host: Host, kafka_options: Mapping[str, Any]) -> Iterator[Kafka]:
    """A new broker for this test. `@pytest.mark.kafka(...)` sets its options."""
    if any(marker.args for marker in request.node.iter_markers("kafka")):
        raise TypeError("pytest.mark.kafka takes only keyword arguments, such as topics=['orders']")

    with kafka_host.start_kafka(**{**kafka_options, **_marker_options(request.node)}) as started:
        yield started


@pytest.fixture(scope="session")
def session_kafka(pytestconfig: pytest.Config, kafka_host: Host, kafka_options: Mapping[str, Any]) -> Iterator[Kafka]:
    """One broker for the whole run."""
    with kafka_host.start_kafka(**kafka_options) as started:
        pytestconfig.stash[_SESSION_KAFKA] = started
        yield started
        del pytestconfig.stash[_SESSION_KAFKA]
