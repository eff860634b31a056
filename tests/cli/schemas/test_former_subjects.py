"""`check` and `register` find a file of a project whether it was registered with that project or without it."""

import json
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from pykbroker.cli.main import main
from pykbroker.cli.schemas.rest import Client, Denied
from tests.cli.schemas.test_files import record
from tests.cli.schemas.test_sibling_folders import refers_to, write

pytestmark = pytest.mark.slow
PROJECT = {"pykbroker.toml": 'schemas = "schemas"'}
SHOP = {"schemas/shop/t-value.json": refers_to("id.json"), "schemas/shop/id.json": '{"type": "string"}'}


def orders(folder, kind):
    return {f"{folder}/{version}/order.avsc": record("Order", kind) for version in ("v1", "v2")}


@pytest.fixture
def schemas(tmp_path, monkeypatch, kafka, capfd):
    monkeypatch.chdir(tmp_path)
    Path(".git").mkdir()

    def run(*arguments, code=0, warning=""):
        """Returns the version of each subject."""
        assert main(["schemas", *arguments, "--json", "--registry", kafka.schema_registry_url]) == code
        output = capfd.readouterr()
        assert warning in output.err
        return {result["subject"]: result["version"] for result in map(json.loads, output.out.splitlines())}

    return run


@pytest.mark.parametrize(("project", "subject"), [({}, "v2/order.avsc"), (PROJECT, "avro/v2/order.avsc")])
def test_a_subfolder_continues_either_subject(schemas, project, subject):
    write(orders("schemas/avro", "int") | project)
    assert subject in schemas("register", "schemas/avro")
    write(orders("schemas/avro", "string") | PROJECT)
    assert subject in schemas("check", "schemas/avro", code=1)
    schemas("register", "schemas/avro", code=1)
    write(orders("schemas/avro", "long"))
    assert schemas("register", "schemas/avro")[subject] == 2


def test_the_subject_of_the_project_is_used_if_the_registry_has_both(schemas):
    write(orders("schemas/avro", "int"))
    schemas("register", "schemas/avro")
    write(orders("schemas/avro", "string") | PROJECT)
    registered = schemas("register", "schemas")
    assert schemas("check", "schemas/avro", warning="is not used") == registered
    write({"newer.avsc": record("Order", "long")})
    schemas("register", "newer.avsc", "--subject", "v2/order.avsc")
    assert schemas("check", "schemas/avro") == registered


def test_the_former_subject_is_used_if_it_is_ahead_of_that_of_the_project(schemas):
    for kind in ("int", "long"):
        write(orders("schemas/avro", kind))
        schemas("register", "schemas/avro")
    write(orders("schemas/avro", "int") | PROJECT)
    schemas("register", "schemas")
    write(orders("schemas/avro", "string"))
    assert "v2/order.avsc" in schemas("check", "schemas/avro", code=1)


def test_a_subject_that_fits_the_files_of_two_folders_is_not_continued(schemas):
    write(orders("schemas/shop", "int"))
    schemas("register", "schemas/shop")
    write(orders("schemas/billing", "string") | PROJECT)
    assert "billing/v2/order.avsc" in schemas("register", "schemas/billing", warning="--subject v2/order.avsc")


def test_an_import_keeps_the_subject_that_its_importer_refers_to(schemas):
    write(SHOP)
    schemas("register", "schemas/shop")
    write(PROJECT)
    for given in ("schemas/shop", "schemas/shop/t-value.json"):
        assert schemas("register", given, warning="keeps the registry's subject") == {"id.json": 1, "t-value": 1}


def test_the_subjects_of_other_files_are_not_continued(schemas, kafka):
    kafka.register_schema("id.json", record("Other"))
    write(orders("schemas", "int") | PROJECT)
    schemas("register", "schemas")
    write(orders("schemas/shop", "string") | SHOP)
    assert {"shop/id.json", "shop/v2/order.avsc"} <= set(schemas("register", "schemas/shop"))


def test_a_user_who_may_not_list_subjects_gets_those_of_the_project(schemas, monkeypatch):
    allowed = Client.call

    def call(client, method, path, *arguments, **query):
        if path == "/subjects":
            raise Denied("HTTP 403")
        return allowed(client, method, path, *arguments, **query)

    monkeypatch.setattr(Client, "call", call)
    write(orders("schemas/avro", "int") | PROJECT)
    assert "avro/v2/order.avsc" in schemas("register", "schemas/avro", warning="cannot find out")


def test_a_former_subject_that_may_not_be_read_still_fails_the_check(schemas, monkeypatch):
    allowed = Client.call

    def call(client, method, path, *arguments, **query):
        if "/subjects/v" in path:
            raise Denied("HTTP 403")
        return allowed(client, method, path, *arguments, **query)

    write(orders("schemas/avro", "int"))
    schemas("register", "schemas/avro")
    monkeypatch.setattr(Client, "call", call)
    write(orders("schemas/avro", "string") | PROJECT)
    for verb in ("check", "register"):
        schemas(verb, "schemas/avro", code=1, warning="HTTP 403")


@pytest.mark.parametrize(
    ("suffix", "text"),
    [
        ("avsc", record("OWNER.Order", "int")),
        ("proto", 'syntax = "proto3"; message OWNER {}'),
        ("json", '{"$id": "urn:OWNER", "type": "object"}'),
    ],
)
def test_the_subject_of_another_projects_type_gets_a_warning(schemas, kafka, suffix, text):
    def files(folder, owner):
        return {f"{folder}/{each}/order.{suffix}": text.replace("OWNER", owner + each) for each in ("v1", "v2")}

    level = Request(f"{kafka.schema_registry_url}/config", b'{"compatibility": "NONE"}', method="PUT")
    level.add_header("Content-Type", "application/json")
    build_opener(ProxyHandler({})).open(level).close()
    write(files("other", "billing"))
    assert f"v2/order.{suffix}" in schemas("register", "other")
    write(files("schemas/shop", "shop") | PROJECT)
    assert schemas("register", "schemas/shop", warning="has another type")[f"v2/order.{suffix}"] == 2


def test_a_renamed_type_still_fails_the_check_against_its_former_subject(schemas):
    write(orders("schemas/avro", "int"))
    schemas("register", "schemas/avro")
    names, renamed = orders("schemas/avro", "int"), json.loads(record("Purchase", "int"))
    write(dict.fromkeys(names, json.dumps(renamed)) | PROJECT)
    assert "v2/order.avsc" in schemas("check", "schemas/avro", code=1)
    write(dict.fromkeys(names, json.dumps(renamed | {"aliases": ["Order"]})))
    assert schemas("register", "schemas/avro")["v2/order.avsc"] == 2
