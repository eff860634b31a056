"""A project's [subjects] gives existing schema files their subjects, in all front ends."""

import json

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.project import prepare
from pykbroker.workbench.project.reader import read_project

MAP = """[topics.users]
[subjects]
users-value = "src/avro/user.avsc"
eu.users-value = "src/avro/user.avsc"
"""


def record(name, **fields):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": n, **f} for n, f in fields.items()]})


FILES = {
    "src/avro/user.avsc": record("User", home={"type": "Address"}),
    "src/avro/address.avsc": record("Address", city={"type": "string"}),
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def subjects(folder):
    return sorted(prepare(read_project(folder / "pykbroker.toml"), {}, pytest.fail).schemas.subjects)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (MAP, "Address eu.users-value users-value"),
        (f'schemas = "src"\n{MAP}', "Address eu.users-value users-value"),
        (f'schemas = "schemas"\n{MAP}', "Address eu.users-value notes-value users-value"),
        (f'{MAP}homes-value = "src/avro/address.avsc"', "Address eu.users-value homes-value users-value"),
        ('subjects = { a-value = "schemas/notes-value.avsc" }', "a-value"),
        ('schemas = "schemas"\nsubjects = { a-value = "schemas/notes-value.avsc" }', "a-value notes-value"),
    ],
)
def test_a_mapped_file_gets_its_subjects_instead_of_its_name(make_project, text, expected):
    assert subjects(write(make_project(text=text), FILES)) == expected.split()


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ('subjects = "src"', "must be a table"),
        ('[subjects]\na = "src"', "must be the path of one file"),
        ('[subjects]\na = ["orders.csv"]', "must be the path of one file"),
        ('[subjects]\na = "src/avro/usr.avsc"', "did you mean user.avsc"),
        ('[subjects]\nschemas = "schemas"', "move it above"),
        ('[subjects]\na.b = "orders.csv"\n"a.b" = "orders.csv"', "given twice"),
        ('schemas = "schemas"\n[subjects]\nnotes-value = "src/avro/user.avsc"', "has the same subject, notes-value"),
    ],
)
def test_a_faulty_map_is_rejected(make_project, text, problem):
    with pytest.raises(ConfigError, match=problem):
        subjects(write(make_project(text=text), FILES))


@pytest.mark.slow
def test_a_kit_encodes_with_the_mapped_file(make_project):
    with KafkaBroker(project=write(make_project(text=MAP), FILES) / "pykbroker.toml") as kafka:
        kafka.produce("users", {"home": {"city": "Ulm"}}, schema="users-value")
        assert kafka.records("users")[0].value.endswith(b"\6Ulm")


@pytest.mark.slow
def test_the_commands_use_the_map(cli, make_project):
    text = MAP + 'events-value = "src/json/event.json"\n'
    events = {"src/json/event.json": '{"$ref": "id.json"}', "src/json/id.json": '{"type": "string"}'}
    shop = write(make_project(text=text), FILES | events | {"users.jsonl": '{"home": {"city": "Ulm"}}'})

    def differences(line, code=0):
        return {(each["name"], each["obstacle"]) for each in cli.json(shop, line, code)["differences"]}

    assert differences("up --port 0") == set()
    cli(shop, "produce users users.jsonl")
    assert cli(shop, "consume users -e -f %V") == "9"
    for given in ("src/avro/user.avsc", "src/avro", "src", "src -I schemas"):
        output = cli(shop, f"schemas check {given}")
        assert "is already users-value" in output
        assert "is already eu.users-value" in output
        assert "nothing" not in output
        assert "Registered" not in cli(shop, f"schemas register {given}")

    zip_code = {"type": "int", "default": 0}
    write(shop, {"src/avro/address.avsc": record("Address", city={"type": "string"}, zip=zip_code)})
    assert {name for name, _ in differences("status")} == {"Address", "users-value", "eu.users-value"}
    assert differences("apply") == set()

    write(shop, {"src/avro/user.avsc": record("User", home={"type": "Address"}, age={"type": "int"})})
    assert "is incompatible with users-value" in cli(shop, "schemas check src/avro/user.avsc", 1)
    write(shop, {"pykbroker.toml": text + 'new-value = "src/avro/user.avsc"'})
    assert differences("apply", 1) == {("users-value", "incompatible"), ("eu.users-value", "incompatible")}
    assert "as other version 1" in cli(shop, "schemas register src/avro/user.avsc --subject other")
