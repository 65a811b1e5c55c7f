"""The members of `startKafka()`, under Python's names. Each is one call to the host."""

from __future__ import annotations

import os
import threading
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from .channel import Channel
from .errors import OdradekError
from .node import host_command

Settings = Mapping[str, str | int | float | bool]
StrPath = str | os.PathLike[str]

# The clock of several brokers advances at most 50 times as fast as real time. The deadline allows for a busy machine.
_CLOCK_SPEED_MIN = 10


@dataclass(frozen=True)
class Topic:
    name: str
    partitions: int | None = None
    config: Settings | None = None


Topics = Sequence[str | Topic | Mapping[str, object]]


def _encode_topics(topics: Topics) -> object:
    # A string is a sequence too, but not of topics: the host rejects it.
    if isinstance(topics, str):
        return topics
    return [vars(topic) if isinstance(topic, Topic) else topic for topic in topics]


class Fault:
    """An injected fault. The end of its `with` block removes it."""

    def __init__(self, channel: Channel, params: Mapping[str, int]) -> None:
        self._channel = channel
        self._params = params

    @property
    def count(self) -> int:
        """The number of requests affected so far."""
        return self._call("faultCount")

    def remove(self) -> None:
        self._call("removeFault")

    def _call(self, method: str) -> int:
        return int(self._channel.call(method, self._params)["count"])

    def __enter__(self) -> Fault:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()


class _Controls:
    """What applies to a whole cluster as well as to one of its brokers."""

    def __init__(self, channel: Channel, target: Mapping[str, int], address: Mapping[str, Any]) -> None:
        self._channel = channel
        self._target = target
        self.host: str = address["host"]
        self.port: int = address["port"]

    def _call(self, method: str, **params: object) -> Any:
        return self._channel.call(method, {**self._target, **params})

    def inject(
        self,
        api: str,
        *,
        error: str | None = None,
        delay_ms: float | None = None,
        close: Literal["before", "after"] | None = None,
        times: int | None = None,
        client_id: str | None = None,
        exclude_services: bool | None = None,
    ) -> Fault:
        """Makes requests of an API, such as "Produce", fail, wait or lose their response."""
        fault = {"error": error, "delayMs": delay_ms, "close": close, "times": times, "clientId": client_id}
        number = self._call("inject", api=api, fault={**fault, "excludeServices": exclude_services})["fault"]
        return Fault(self._channel, {"kafka": self._target["kafka"], "fault": number})

    def pause(self) -> None:
        """Stops responding to clients, like a hung process. Their connections stay open."""
        self._call("pause")

    def resume(self) -> None:
        self._call("resume")

    def stop(self) -> None:
        """Shuts down cleanly, keeps the data, and removes injected faults."""
        self._call("stop")

    def start(self) -> None:
        """Restarts with the same ports and data."""
        self._call("start")

    @property
    def is_disk_full(self) -> bool:
        """While this is true, record writes fail."""
        return bool(self._call("describe")["isDiskFull"])

    @is_disk_full.setter
    def is_disk_full(self, is_full: bool) -> None:
        self._call("setDiskFull", isDiskFull=is_full)

    @property
    def metadata_delay_ms(self) -> float:
        """The delay of metadata changes, such as new topics."""
        return float(self._call("describe")["metadataDelayMs"])

    @metadata_delay_ms.setter
    def metadata_delay_ms(self, delay_ms: float) -> None:
        self._call("setMetadataDelay", metadataDelayMs=delay_ms)


class Broker(_Controls):
    """One broker of a cluster."""

    def __init__(self, channel: Channel, kafka: int, address: Mapping[str, Any]) -> None:
        super().__init__(channel, {"kafka": kafka, "broker": address["id"]}, address)
        self.id: int = address["id"]


class Kafka(_Controls):
    """A cluster of one or more brokers. The end of its `with` block closes it."""

    def __init__(self, channel: Channel, started: Mapping[str, Any]) -> None:
        super().__init__(channel, {"kafka": started["kafka"]}, started["brokers"][0])
        self._started = started
        self.bootstrap_servers: str = started["bootstrapServers"]
        self.brokers: Sequence[Broker] = [Broker(channel, started["kafka"], each) for each in started["brokers"]]

    @property
    def schema_registry_url(self) -> str:
        return self._service_url("schemaRegistryUrl", option="schema_registry")

    @property
    def http_url(self) -> str:
        return self._service_url("httpUrl", option="http")

    def _service_url(self, field: str, *, option: str) -> str:
        if self._started[field] is None:
            raise OdradekError(f"This broker has no {option}_url: start it with {option}=True", "CONFIG_INVALID")
        return str(self._started[field])

    @property
    def now_ms(self) -> int:
        """The time of the brokers' clock, in ms since the epoch."""
        return int(self._call("describe")["nowMs"])

    def client_properties(self, user: str, format: Literal["librdkafka", "java"] = "librdkafka") -> dict[str, str]:
        """The Kafka properties with which a user logs in to a secured broker, by default for confluent-kafka."""
        return dict(self._call("clientProperties", user=user, format=format))

    def client_options(self, user: str) -> dict[str, Any]:
        """Like `client_properties`, but as the keyword arguments of kafka-python and aiokafka."""
        properties = self.client_properties(user)
        return {
            "bootstrap_servers": properties["bootstrap.servers"],
            "security_protocol": properties["security.protocol"],
            "sasl_mechanism": properties["sasl.mechanism"],
            "sasl_plain_username": properties["sasl.username"],
            "sasl_plain_password": properties["sasl.password"],
        }

    def create_topics(self, topics: Topics) -> None:
        """Creates topics. Existing topics remain unchanged."""
        self._call("createTopics", topics=_encode_topics(topics))

    def advance_clock(self, ms: float) -> None:
        """Advances the brokers' clock, and fires the timers that become due."""
        extra_time_s = max(ms, 0) / 1000 / _CLOCK_SPEED_MIN if len(self.brokers) > 1 else 0
        self._channel.call("advanceClock", {**self._target, "ms": ms}, extra_time_s)

    def close(self) -> None:
        # A fork that tears down its inherited fixtures must leave the parent's broker running.
        if self._channel.is_inherited:
            return
        self._call("close")

    def __enter__(self) -> Kafka:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Host:
    """A Node process that runs brokers. It starts on first use, and again if it has died, or in a fork."""

    def __init__(self, *, timeout_s: float = 60) -> None:
        self._timeout_s = timeout_s
        self._channel: Channel | None = None
        self._starting = threading.Lock()

    @property
    def pid(self) -> int:
        return self._connect().pid

    def _connect(self) -> Channel:
        with self._starting:
            if self._channel is None or self._channel.failure or self._channel.is_inherited:
                self.close()
                self._channel = Channel(host_command(), self._timeout_s)
            return self._channel

    def start_kafka(
        self,
        *,
        brokers: int | None = None,
        port: int | None = None,
        host: str | None = None,
        data_dir: StrPath | None = None,
        tier: StrPath | None = None,
        topics: Topics = (),
        apply: StrPath | Sequence[StrPath] | None = None,
        secure: bool | None = None,
        config: Settings | None = None,
        schema_registry: bool | None = None,
        http: bool | Settings | None = None,
        log_level: str | None = None,
    ) -> Kafka:
        """Starts a cluster, by default one broker in memory on a free port."""
        # A test may have changed the working directory since the host started, so paths are made absolute.
        paths = [apply] if isinstance(apply, str | os.PathLike) else apply
        options = {
            "brokers": brokers,
            "port": port,
            "host": host,
            "dataDir": None if data_dir is None else os.path.abspath(data_dir),
            "tier": tier if tier is None or "://" in str(tier) else os.path.abspath(tier),
            "topics": _encode_topics(topics),
            "apply": None if paths is None else [os.path.abspath(path) for path in paths],
            "secure": secure,
            "config": config,
            "schemaRegistry": schema_registry,
            "http": http,
            "logLevel": log_level,
        }
        channel = self._connect()
        return Kafka(channel, channel.call("startKafka", options))

    def close(self) -> None:
        """Closes all brokers, and waits for the process to exit."""
        if self._channel is not None:
            self._channel.close()

    def __enter__(self) -> Host:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
