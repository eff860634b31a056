"""`consume` prints what it can, and fails if a record should have been decoded."""

import socket
import subprocess
import sys

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.framing import framed
from tests.workbench.schemas.avro.builders import record

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as started:
        assert started.register_schema("user", record("User", age="int")) == 1
        yield started


@pytest.fixture
def dead_registry():
    with socket.socket() as unlistening:
        unlistening.bind(("127.0.0.1", 0))
        yield f"--registry=http://127.0.0.1:{unlistening.getsockname()[1]}"


@pytest.fixture
def consume(kit, capfdbinary):
    def run(*arguments, code=0, broker=kit):
        actual = main(["consume", *arguments, "-e", "-b", broker.bootstrap_servers])
        out, err = capfdbinary.readouterr()
        assert actual == code, err
        return out, err.decode()

    return run


def test_a_record_that_its_schema_does_not_decode_fails_after_the_others(kit, consume):
    for value in framed(1, b""), framed(1, b"\6"):
        kit.produce("cut", value)
    out, err = consume("cut", "--decode", code=1)
    assert (out, "1 record could not be decoded, at cut:0:0" in err) == (b'\0\0\0\0\1\n{"age":3}\n', True)
    assert consume("cut", "--decode", "--where", "age = 3", code=1)[0] == b'{"age":3}\n'
    assert consume("cut")[1] == ""


def test_a_registry_that_fails_is_an_error_after_the_plain_records(kit, consume, dead_registry):
    for value in framed(1, b"\6"), {"age": 3}:
        kit.produce("mixed", value)
    assert consume("mixed", "--decode", dead_registry, code=1)[0] == consume("mixed")[0]
    assert consume("mixed", "--where", "age = 3", dead_registry, code=1)[0].count(b"age") == 1
    consume("mixed", "--where", "age = 3", "-g", "g", dead_registry, code=1)
    assert consume("mixed", "--where", "age = 3", "-g", "g", "--decode")[0].count(b"age") == 2


def test_a_guid_needs_the_registry_too(kit, consume, dead_registry):
    kit.produce("guid", b"\1" + bytes(range(17)))
    assert consume("guid", "--decode")[1] == ""
    assert "registry cannot be read" in consume("guid", "--decode", dead_registry, code=1)[1]


def test_text_tombstones_and_long_keys_are_plain_records(kit, consume):
    with KafkaBroker() as without_registry:
        for broker in kit, without_registry:
            for key, value in (7, "text"), (2**24 + 5, None), (1_800_000_000_000, "more"):
                broker.produce("plain", value, key=key.to_bytes(8))
            assert consume("plain", "--decode", "-f", "%k%v", broker=broker) == consume("plain", "-f", "%k%v")
        without_registry.produce("binary", framed(5, b"x"))
        assert "--registry URL" in consume("binary", "--decode", broker=without_registry)[1]
    assert consume("plain", "--where", "$value = text") == (b"text\n", "")


def test_a_piped_tombstone_is_reported_once(kit):
    for value in "a", None, None:
        kit.produce("piped", value, key="k")
    command = [sys.executable, "-m", "pykbroker", "consume", "piped", "-e", "-b", kit.bootstrap_servers]
    result = subprocess.run(command, capture_output=True, check=True)
    assert (result.stdout, result.stderr.count(b"Tombstones, first at piped:0:1")) == (b"a\n\n\n", 1)
    assert b"needs -Z" in subprocess.run([*command, "-f", "%k:%s\\n"], capture_output=True, check=True).stderr


def test_an_id_that_the_registry_lacks_is_only_a_warning(kit, consume):
    kit.produce("unknown", framed(99, b"x"))
    assert "id 99 is not available" in consume("unknown", "--decode")[1]


def test_plain_avro_of_an_older_version_is_not_shown_with_swapped_fields(kit, consume):
    kit.register_schema("pair", record("Pair", low="int", high="int"))
    kit.register_schema("pair", record("Pair", high="int", low="int"))
    kit.produce("pairs", b"\2\4")
    out, err = consume("pairs", "--value-type", "subject:pair", code=1)
    assert (out, "subject@1:pair or subject@2:pair" in err) == (b"\2\4\n", True)
    assert consume("pairs", "--value-type", "subject@1:pair") == (b'{"low":1,"high":2}\n', "")


def test_the_records_of_internal_topics_name_no_schema(kit, consume):
    kit.produce("read", "x")
    consume("read", "-g", "reader")
    out, err = consume("__consumer_offsets", "--decode", "-f", "%k%v")
    assert (b"reader" in out, err) == (True, "")
    assert "schema" not in consume("__consumer_offsets", "--where", "a = 1")[1]


@pytest.mark.parametrize(("name", "typed"), [("service.name", "service.name"), ("unit price", "unitprice")])
def test_a_filter_suggests_a_name_in_the_form_that_finds_it(name, typed):
    value = b'{"%s": 1}' % name.encode()
    wrong = FieldFilter(f"{typed} = 1")
    assert not wrong.matches_plain(None, value, [])
    [notice] = wrong.notices()
    assert FieldFilter(f"{notice.text.partition('Did you mean ')[2][:-1]} = 1").matches_plain(None, value, [])


def test_a_long_value_is_plain_unless_the_topic_has_a_value_subject(kit, consume):
    kit.produce("counts", (2**24 + 5).to_bytes(8))
    assert consume("counts", "--decode") == consume("counts")
    kit.register_schema("counts-value", record("User", age="int"))
    consume("counts", "--decode", code=1)


def test_a_tombstone_in_a_file_is_reported(kit, consume):
    kit.produce("filed", None, key="k")
    assert "needs -Z" in consume("filed")[1]


def test_each_record_of_a_topic_is_decoded_with_its_own_schema(kit, consume):
    other = kit.register_schema("box", record("Box", size="int"))
    for number in 1, other, 1:
        kit.produce("alternating", framed(number, b"\6"))
    assert consume("alternating", "--decode")[0] == b'{"age":3}\n{"size":3}\n{"age":3}\n'
