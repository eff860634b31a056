"""A command that lacks the settings for a local broker with --user or --tls names the file that has them."""

import re

import pytest

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "options",
    ["--user ann:secret", "--tls", pytest.param("--tls --user ann:secret --brokers 2", marks=pytest.mark.full)],
)
def test_each_command_names_the_option_that_makes_it_work(options, cli, make_project, tmp_path):
    shop = make_project("my shop")
    address = re.search(r"localhost:\d+", cli(shop, f"up --port 0 {options}"))[0]
    lines = ["topics", "groups", "produce orders orders.csv", "consume orders --until end", "save orders a.jsonl"]
    for folder, line in [*((shop, line) for line in lines), (tmp_path, f"topics -b {address}")]:
        message = cli(folder, line, 1)
        assert "check the port" not in message
        cli(folder, f"{line} {re.search('`(-F .*)`', message)[1]}")
