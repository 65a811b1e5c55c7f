"""The pytest fixtures. No process starts until a test uses one, and each pytest-xdist worker has its own host."""

from collections.abc import Iterator, Mapping
from typing import Any

import pytest

from .kafka import Host, Kafka


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "kafka(**options): the options of the kafka fixture, such as brokers=3")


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
    options = dict(kafka_options)
    # The marker closest to the test comes first, and takes precedence.
    for marker in reversed(list(request.node.iter_markers("kafka"))):
        if marker.args:
            raise TypeError("pytest.mark.kafka takes only keyword arguments, such as topics=['orders']")
        options.update(marker.kwargs)

    with kafka_host.start_kafka(**options) as started:
        yield started


@pytest.fixture(scope="session")
def session_kafka(kafka_host: Host, kafka_options: Mapping[str, Any]) -> Iterator[Kafka]:
    """One broker for the whole run."""
    with kafka_host.start_kafka(**kafka_options) as started:
        yield started
