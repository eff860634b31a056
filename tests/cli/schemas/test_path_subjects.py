"""A file that is given alone keeps the subjects that it and its imports got with their folder."""

import json

import pytest

from pykbroker.cli.main import main
from tests.cli.schemas.test_sibling_folders import refers_to, write

pytestmark = pytest.mark.slow
MONEY, ORDER, ITEM = "all/shop/common/money.json", "all/shop/orders/orders-value.json", "all/shop/orders/item.json"
FILES = {
    "all/common/money.json": '{"type": "string"}',
    "all/refunds-value.json": refers_to("common/money.json"),
    MONEY: '{"type": "object", "properties": {"cents": {"type": "integer"}}}',
    ITEM: refers_to("../common/money.json"),
    ORDER: refers_to("item.json", "../common/money.json"),
}


@pytest.fixture
def schemas(kafka, capsys, tmp_path, monkeypatch):
    def run(*words, code=0):
        returned = main(["schemas", *words, "--registry", kafka.schema_registry_url, "--json"])
        out, err = capsys.readouterr()
        assert returned == code, out + err
        return {row["subject"]: row for row in map(json.loads, out.splitlines())}, err

    (tmp_path / ".git").mkdir()
    monkeypatch.chdir(tmp_path)
    write(FILES)
    return run


def test_each_unchanged_file_of_a_registered_folder_is_known(schemas):
    subjects = {row["file"].replace("\\", "/"): subject for subject, row in schemas("register", "all")[0].items()}
    for file in FILES:
        for verb in ("check", "register"):
            rows = schemas(verb, file)[0]
            assert rows.keys() <= set(subjects.values())
            assert rows[subjects[file]]["version"] == 1
            assert not any(row.get("new") for row in rows.values())


def test_an_edited_import_is_compared_with_its_own_subject(schemas):
    schemas("register", "all")
    write({MONEY: FILES[MONEY].replace("integer", "boolean")})
    assert not schemas("check", ORDER, code=1)[0]["shop/common/money.json"]["compatible"]


@pytest.mark.parametrize("given", ["all", "all/shop/user.avdl"])
def test_a_file_of_avro_idl_is_rejected(schemas, given):
    write({"all/shop/user.avdl": "protocol Shop { record User { string name; } }"})
    assert "user.avdl: Avro IDL cannot be read" in schemas("check", given, code=1)[1]
