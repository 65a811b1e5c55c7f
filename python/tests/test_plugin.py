"""Tests of the installed wheel. test/any-language/wheel.e2e.ts runs them."""

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from odradek import Host, HostError, Kafka, OdradekError, Topic


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def save_program(path: Path, script: str) -> str:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return str(path)


def test_clusters_share_no_port_or_clock(kafka: Kafka, session_kafka: Kafka) -> None:
    kafka.advance_clock(ms=3_600_000)
    assert kafka.port != session_kafka.port
    assert kafka.now_ms - session_kafka.now_ms > 3_000_000


@pytest.mark.kafka(brokers=3, topics=[Topic("orders", partitions=2)], log_level="OFF")
def test_controls_apply_to_one_broker(kafka: Kafka) -> None:
    kafka.brokers[1].stop()
    assert [is_listening(broker.port) for broker in kafka.brokers] == [True, False, True]
    kafka.brokers[1].start()
    assert is_listening(kafka.brokers[1].port)

    kafka.brokers[2].metadata_delay_ms = 5
    assert [broker.metadata_delay_ms for broker in kafka.brokers] == [0, 0, 5]
    kafka.brokers[0].is_disk_full = True
    assert [broker.is_disk_full for broker in kafka.brokers] == [True, False, False]
    kafka.is_disk_full = False


def test_the_wheel_has_what_modules_and_the_registry_need(kafka_host: Host, tmp_path: Path) -> None:
    module = tmp_path / "topics.mjs"
    module.write_text("import { string, topic } from 'odradek'\nexport const a = topic('a', { value: string() })")
    with kafka_host.start_kafka(apply=module, schema_registry=True) as kafka:
        url = f"{kafka.schema_registry_url}/subjects/a-value/versions"
        request = Request(url, rb'{"schema":"\"string\""}', {"Content-Type": "application/json"})
        with build_opener(ProxyHandler({})).open(request) as response:
            assert b'"id":1' in response.read()


def test_a_rejected_call_has_its_code(kafka: Kafka) -> None:
    with pytest.raises(OdradekError, match="did you mean Produce") as raised:
        kafka.inject("Produse")
    assert raised.value.code == "CONFIG_INVALID"
    with pytest.raises(OdradekError, match="must be a list"):
        kafka.create_topics("orders")
    with pytest.raises(OdradekError, match="at most"):
        kafka.create_topics(["x" * 2**20])
    with pytest.raises(OdradekError, match="schema_registry=True"):
        _ = kafka.schema_registry_url


def test_threads_get_their_own_replies(kafka: Kafka) -> None:
    def refusal(number: int) -> str:
        with pytest.raises(OdradekError) as raised:
            kafka.inject(f"Request{number}x")
        return str(raised.value)

    with ThreadPoolExecutor(8) as pool:
        assert all(f"Request{number}x" in text for number, text in enumerate(pool.map(refusal, range(100))))


def test_a_dead_host_fails_a_waiting_call_and_is_replaced() -> None:
    with Host() as host:
        kafka = host.start_kafka(log_level="INFO")
        os.kill(host.pid, signal.SIGSTOP)
        threading.Timer(0.2, os.kill, [host.pid, signal.SIGKILL]).start()
        for _ in range(2):
            with pytest.raises(HostError, match=r"(?s)killed by signal 9.*last output.*INFO"):
                kafka.pause()
        assert is_listening(host.start_kafka().port)


def test_no_broker_outlives_a_killed_parent_that_has_forked() -> None:
    program = """
import os, sys, odradek
port = odradek.Host().start_kafka().port
if os.fork():
    print(port, flush=True)
sys.stdin.read()
os._exit(0)
"""
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
        assert parent.stdout is not None
        port = int(parent.stdout.readline())
        assert is_listening(port)
        parent.kill()
        deadline = time.monotonic() + 30
        while is_listening(port):
            assert time.monotonic() < deadline
            time.sleep(0.05)


@pytest.mark.parametrize(
    ("script", "message"),
    [
        (None, r"needs Node\.js 22\.15 or later.*not a program.*nodejs\.org"),
        ("echo v22.9.0", r"needs Node\.js 22\.15 or later.*is v22\.9\.0.*nodejs\.org"),
        ("echo v24.0.0; echo broken >&2; exit 3", r"(?s)exited with code 3.*broken"),
        ("echo v24.0.0; echo '{\"protocol\":2}'", "uses protocol 2"),
        ('echo v24.0.0; [ "$1" = --version ] || exec sleep 60', "did not finish its startup within 2 s"),
    ],
)
def test_a_wrong_node_is_reported(
    script: str | None, message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = tmp_path / "node"
    monkeypatch.setenv("ODRADEK_NODE", str(node) if script is None else save_program(node, script))
    with Host(timeout_s=2) as host, pytest.raises(HostError, match=message):
        host.start_kafka()
