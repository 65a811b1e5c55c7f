"""500 tests with a broker each, for test-broker.ts. Every hundredth prints what the host has used."""

import os
import time
from pathlib import Path

import pytest


@pytest.mark.parametrize("number", range(1, 501))
def test_broker(number, kafka, kafka_host):
    kafka.create_topics(["orders"])
    if number != 1 and number % 100 != 0:
        return

    process = Path(f"/proc/{kafka_host.pid}")
    stat = (process / "stat").read_text().rpartition(")")[2].split()
    host_s = (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK")
    megabytes = int(stat[21]) * os.sysconf("SC_PAGE_SIZE") >> 20
    files = len(os.listdir(process / "fd"))
    children = len((process / f"task/{kafka_host.pid}/children").read_text().split())
    cpu = f"CPU {host_s:.1f} s in the host and {time.process_time():.1f} s in pytest"
    print(f"\ntest {number}: {cpu}, {megabytes} MB, {files} files and sockets, {children} child processes")
