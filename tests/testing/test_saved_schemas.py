"""The kit, the commands and the HTTP API save and load a topic with its schemas."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde import saved_topic
from tests.support.http_broker import served
from tests.workbench.registry.test_transfer import FIRST, ORDER, PERSON, VALUE

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::UserWarning")]
GOLDEN = Path(__file__).parents[1] / "golden" / "released" / "orders-with-schemas.kafka"


def decoded(kafka):
    return [record.decoded for record in kafka.records("orders")]


def test_the_kit_saves_the_file_that_it_has_loaded(kafka, tmp_path):
    assert kafka.load(GOLDEN) == kafka.save("orders", tmp_path / "again") == 1
    assert decoded(kafka) == [VALUE]
    assert (tmp_path / "again").read_text() == GOLDEN.read_text()


def test_the_kit_logs_rewritten_ids_and_rejects_missing_schemas(kafka, tmp_path, caplog):
    kafka.register_schema("people-value", PERSON)
    kafka.load(GOLDEN)
    kafka.copy("orders", "copy")
    assert decoded(kafka) == [VALUE]
    assert "rewrote the schema id 1 to 2" in caplog.text
    assert "not in the file" not in caplog.text
    lines = saved_topic.head_line("old", 1, {}), saved_topic.record_line(FIRST), saved_topic.END_LINE
    (tmp_path / "old").write_text("".join(lines))
    with pytest.raises(ValueError, match="may mean another schema"):
        kafka.load(tmp_path / "old")
    kafka.load(tmp_path / "old", "people", no_schemas=True)
    assert kafka.records("people")[0].value == FIRST.value


def test_records_keep_their_meaning_through_a_pipe(kafka, capfd):
    kafka.register_schema("people-value", PERSON)
    with KafkaBroker() as staging:
        staging.load(GOLDEN)
        assert main(["save", "orders", "-", "-b", staging.bootstrap_servers]) == 0
    load = ["load", "-", "-b", kafka.bootstrap_servers, "--registry", kafka.schema_registry_url]
    text = capfd.readouterr().out
    done = subprocess.run([sys.executable, "-m", "pykbroker", *load], input=text, text=True, capture_output=True)
    assert "rewrote the schema id 1 to 2" in done.stderr
    assert (done.returncode, decoded(kafka)) == (0, [VALUE])


def test_the_page_uploads_schemas_and_saves_those_of_later_parts():
    with served() as api:
        api.call("register_schema", subject="people-value", schema=PERSON)
        api.call("load", topic="orders", records=[{"value": "plain"}] * 5001, settings={"retention.ms": "-1"})
        result = api.call("records/produce_file", topic="orders", name="a", content=GOLDEN.read_text(), details=True)
        assert "rewrote the schema id 1 to 2" in result["warnings"][0]
        assert api.call("records", topic="orders")[-1]["decoded"] == VALUE
        part = api.call("records/save", topic="orders")
        [schema] = json.loads(part["lines"].splitlines()[0])["schemas"]
        assert (part["left"], schema["id"], json.loads(schema["schema"])) == (2, 2, ORDER)
        api.call("load", topic="other", records=[], schemas=[schema | {"subject": "other-value"}])
        assert [subject["id"] for subject in api.get("topics/subjects", topic="other")] == [2]


def test_a_number_that_fits_another_topics_schema_by_chance_is_not_rewritten(kafka, tmp_path):
    numbers = [number.to_bytes(8) for number in (1, 17064290)]  # the second is the id 1 and the text "ab"
    with KafkaBroker() as source:
        source.register_schema("Name", '"string"')
        for number in numbers:
            source.produce("counts", number)
        source.save("counts", tmp_path / "saved")
    kafka.register_schema("other", '"long"')
    kafka.load(tmp_path / "saved")
    assert [record.value for record in kafka.records("counts")] == numbers
