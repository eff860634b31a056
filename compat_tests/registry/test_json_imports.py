"""The warning about a `$ref` appears exactly if confluent-kafka cannot use the registered files."""

import json
from pathlib import Path

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry._sync import json_schema
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError
from referencing.exceptions import NoSuchResource, Unresolvable

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker

pytestmark = pytest.mark.own_broker
URL, ROOT = "https://example.invalid/", "t-value.json"
LEAF = {"type": "object"}


def refers(*refs):
    return {"type": "object", "properties": {name: {"$ref": ref} for name, ref in zip("ab", refs, strict=False)}}


def with_ids(files, *names):
    return files | {name: files[name] | {"$id": URL + name} for name in names}


NESTED = {ROOT: refers("common/price.json"), "common/price.json": refers("money.json"), "common/money.json": LEAF}
# The files, and whether the client can use them.
CASES = {
    "one folder": ({ROOT: refers("price.json"), "price.json": refers("money.json"), "money.json": LEAF}, True),
    "a subfolder": (NESTED, False),
    "a dot": ({ROOT: refers("./price.json"), "price.json": refers("./money.json"), "money.json": LEAF}, False),
    "all ids": (with_ids(NESTED, *NESTED), True),
    "ids only in imports": (with_ids(NESTED, "common/price.json", "common/money.json"), False),
    "an id only in the importer": (with_ids({ROOT: refers("money.json"), "money.json": LEAF}, ROOT), False),
    "an unused definition": (NESTED | {"common/price.json": LEAF | {"definitions": {"a": refers("money.json")}}}, True),
    "one name for two files": (
        {ROOT: refers("money.json", "old/price.json"), "money.json": LEAF, "old/money.json": {"type": "string"}}
        | {"old/price.json": refers("money.json")},
        False,
    ),
}


def client_works(url):
    settings = {"auto.register.schemas": False, "use.latest.version": True, "subject.name.strategy.type": "TOPIC"}
    with SchemaRegistryClient({"url": url}) as client:
        serializer = json_schema.JSONSerializer(None, client, conf=settings)
        try:
            serializer({"a": {"a": {}}}, SerializationContext("t", MessageField.VALUE))
        except (Unresolvable, SerializationError):
            return False
    return True


@pytest.mark.parametrize("case", CASES)
def test_the_warning_agrees_with_the_client(case, tmp_path: Path, monkeypatch, capfd):
    def never_download(uri):
        raise NoSuchResource(uri)

    monkeypatch.setattr(json_schema, "_retrieve_via_httpx", never_download)
    files, works = CASES[case]
    for name, schema in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(json.dumps(schema), encoding="utf-8")
    with KafkaBroker() as kafka:
        assert main(["schemas", "register", str(tmp_path), "--registry", kafka.schema_registry_url]) == 0
        assert client_works(kafka.schema_registry_url) == works
    assert capfd.readouterr().err.count("confluent-kafka for Python cannot resolve") == (not works)
