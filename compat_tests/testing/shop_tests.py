"""A user's tests, most of which do not use Kafka. test_guest.py runs them in several orders."""

import asyncio
import logging.config
import os
import subprocess
import threading
import time
from datetime import date
from pathlib import Path
from unittest.mock import patch

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from freezegun import freeze_time


def work():
    """Stands for an application that is busy for longer than the broker's timers of one second."""
    threading.Event().wait(1.1)


@pytest.mark.anyio
@pytest.mark.parametrize("topic", ["first", "last"])
async def test_kafka(kafka_session, topic):
    settings = {"bootstrap_servers": kafka_session.bootstrap_servers}
    async with AIOKafkaProducer(**settings) as producer:
        await producer.send_and_wait(topic, b"tea")
    async with AIOKafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **settings) as consumer:
        assert (await consumer.getone()).value == b"tea"
    with pytest.raises(TimeoutError):
        await kafka_session.aio.wait_for_records(topic, 2, timeout=0.01)


@pytest.mark.anyio
async def test_asyncio():
    assert await asyncio.to_thread(int, "1") == 1


def test_frozen_time(caplog):
    with freeze_time("2020-01-01"):
        work()
        assert date.today() == date(2020, 1, 1)
    assert caplog.text == ""


def test_mocked_time_and_files(caplog):
    with patch("time.time", side_effect=[1, 2]), patch("os.stat", return_value="found") as stat:
        work()
        assert (time.time(), time.time(), os.stat("prices")) == (1, 2, "found")
    stat.assert_called_once()
    assert caplog.text == ""


def test_fake_files(fs, caplog):
    fs.create_file("/shop/prices", contents="3")
    work()
    assert Path("/shop/prices").read_bytes() == b"3"
    assert caplog.text == ""


def test_own_logging(caplog):
    logging.config.dictConfig({"version": 1, "disable_existing_loggers": False, "loggers": {"shop": {"level": "INFO"}}})
    logging.getLogger("shop").info("open")
    assert caplog.messages == ["open"]


@pytest.fixture
def mocked_system():
    with patch("subprocess.Popen"), patch("time.monotonic", return_value=5.0):
        yield


def test_kit_that_starts_under_mocks(mocked_system, kafka):
    kafka.produce("orders", "tea")
    assert kafka.wait_for_records("orders")[0].text == "tea"
    subprocess.Popen.assert_not_called()


def test_kit_on_fake_files(fs, kafka):
    kafka.produce("orders", "tea")
    assert kafka.wait_for_records("orders")[0].text == "tea"
