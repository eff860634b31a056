"""The snapshots that earlier releases saved. See tests/golden/released/README.md."""

import json
from pathlib import Path

import pytest

from compat_tests.disk.test_released_project import INTERNAL_TOPICS, TOPICS, brought_up, in_checkout, read_all
from tests.support.golden_data import golden_path

pytestmark = pytest.mark.own_broker


@pytest.mark.parametrize("name", ["snapshot", "snapshot-0.11.0"])
def test_a_fresh_clone_serves_the_records_schemas_configs_and_commits_of_a_snapshot(tmp_path: Path, name: str) -> None:
    served = json.loads(golden_path("released", "8", f"{name}-served.json").read_text("utf-8"))
    (tmp_path / "pykbroker.toml").touch()
    in_checkout(tmp_path, "snapshot", "restore", str(golden_path("released", "8", f"{name}.zip")))
    with brought_up(tmp_path, "--port=0") as (broker, _):
        assert read_all(broker, TOPICS + INTERNAL_TOPICS) == served
        (commit,) = json.loads(broker.command("groups", "billing", "--json"))["partitions"]
        assert (commit["topic"], commit["committed"]) == ("payments", 1)
