"""In generated projects, `schemas register` chooses the subjects and imports of `up`, however a file is named."""

import json
import posixpath
from pathlib import Path
from random import Random

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from tests.cli.schemas.test_files import proto, record
from tests.cli.schemas.test_front_ends import rest
from tests.cli.schemas.test_sibling_folders import refers_to, write
from tests.support.seeds import seeds

pytestmark = [pytest.mark.slow, pytest.mark.unix]


def draw(random):
    """Returns the files of a project. Each topic has a file in `schemas` or a mapped one, which imports another."""
    files, lines = {}, ['schemas = "schemas"', 'proto_path = ["schemas", "vendor"]', "[subjects]"]
    for number, suffix in enumerate(random.sample([".avsc", ".json", ".proto"] * 2, 4)):
        part = f"{random.choice(['', 'common/'])}part{number}{suffix}"
        imported = f"{random.choice(['schemas', 'vendor'])}/{part}"
        own = f"{random.choice(['schemas', 'schemas/shop'])}/t{number}-value{suffix}"
        if random.random() < 0.5:
            own = f"{random.choice(['schemas', 'src/main'])}/event{number}{suffix}"
            lines.append(f't{number}-value = "{own}"')
        files[own], files[imported] = {
            ".avsc": (record(f"T{number}", f"shop.P{number}"), record(f"shop.P{number}", "int")),
            ".json": (refers_to(posixpath.relpath(imported, posixpath.dirname(own))), '{"type": "string"}'),
            ".proto": (proto(f"T{number}", part), proto(f"P{number}")),
        }[suffix]
    return files, "\n".join(lines)


def schemas_of(kafka):
    return {each["subject"]: (each["schema"], each.get("references")) for each in rest(kafka, "/schemas")}


@pytest.mark.parametrize("seed", seeds(3))
def test_register_chooses_the_subjects_and_imports_of_up(seed, tmp_path, monkeypatch, kafka, capsys):
    random = Random(seed)
    files, project = draw(random)
    (root := tmp_path / "shop").mkdir()
    monkeypatch.chdir(root)
    write(files | {"pykbroker.toml": project, ".git": ""})
    (tmp_path / "link").symlink_to(root)
    with KafkaBroker(project="pykbroker.toml") as kit:
        expected = schemas_of(kit)

    def register(name):
        kafka.clear()
        assert main(["schemas", "register", name, "--json", "--registry", kafka.schema_registry_url]) == 0, name
        assert all(expected.get(subject) == own for subject, own in schemas_of(kafka).items()), name
        return {Path(json.loads(line)["file"]).resolve() for line in capsys.readouterr().out.splitlines()}

    for number, name in enumerate(files):
        (alias := tmp_path / f"alias{number}{Path(name).suffix}").symlink_to(root / name)
        for given in name, random.choice([f"../link/{name}", str(alias), posixpath.dirname(name)]):
            assert Path(name).resolve() in register(given)
    register(".")
    assert schemas_of(kafka) == expected
