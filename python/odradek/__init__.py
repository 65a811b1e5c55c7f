"""Kafka brokers for tests. Installing this package adds the pytest fixture `kafka`."""

from .errors import HostError, OdradekError
from .kafka import Broker, Fault, Host, Kafka, Topic

__all__ = ["Broker", "Fault", "Host", "HostError", "Kafka", "OdradekError", "Topic"]
