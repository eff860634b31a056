"""--config with a file that is not a properties file."""

from pathlib import Path

import pytest

from pykbroker.broker.config.parse import ConfigError, load

COMPOSE = """services:
  kafka:
    image: apache/kafka
    environment:
      KAFKA_NODE_ID: 1
"""


@pytest.mark.parametrize(
    ("name", "text", "reason"),
    [
        ("compose.yml", COMPOSE, " is YAML: --config takes a file like Kafka's server.properties"),
        ("kafka.json", '{"num.partitions": 3}', " is JSON: "),
        (".env", "DB=x\nKAFKA_NODE_ID=1\n", " contains environment variables, not Kafka properties: export them"),
    ],
)
def test_error_names_the_kind_of_file(name: str, text: str, reason: str, tmp_path: Path) -> None:
    file = tmp_path / name
    file.write_text(text)
    with pytest.raises(ConfigError) as caught:
        load(str(file), {}, [])
    assert str(caught.value).startswith(f"{file}{reason}")
    assert "\n" not in str(caught.value)


def test_file_with_only_unknown_names_or_comments_is_accepted(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    for text in ("my.company=x\n", "# nothing\n", ""):
        file.write_text(text)
        load(str(file), {}, [])
