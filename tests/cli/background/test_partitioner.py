"""Tests that `produce` follows the declared partitioner after each command that restores the declared state."""

import pytest

from pykbroker.workbench.serde.partitioners import BY_NAME

KEYS = [f"key-{number}" for number in range(12)]
TOPIC = "[ports]\nkafka = 0\n[topics.t]\npartitions = 6\n"


@pytest.mark.slow
def test_the_partitioner_holds_after_apply_restart_and_reset(cli, make_project):
    shop = make_project(text=TOPIC)
    (shop / "a.csv").write_text("\n".join(["id", *KEYS]), "utf-8")

    def check(name):
        cli(shop, "produce t a.csv --key id")
        lines = {line for line in cli(shop, r"consume t -e -f '%k %p\n'").splitlines() if line.startswith("key-")}
        assert lines == {f"{key} {BY_NAME[name].partition(key.encode(), 6)}" for key in KEYS}

    cli(shop, "up")
    (shop / "pykbroker.toml").write_text(TOPIC + 'partitioner = "sarama"', "utf-8")
    assert "The partitioner of the topic t has changed" in cli(shop, "status")
    for command in ("apply", "restart", "reset -y"):
        cli(shop, command)
        check("sarama")
    (shop / "pykbroker.toml").write_text(TOPIC, "utf-8")
    cli(shop, "topics delete t -y")
    cli(shop, "apply")
    check("java")
    cli(shop, "restart")
    cli(shop, "topics delete t -y")
    check("java")
    assert "matches its project" in cli(shop, "apply")
