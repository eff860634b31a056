"""The modules that strings name exist, and loggers have the names that users configure."""

import ast
import re
from importlib import import_module
from pathlib import Path

import pytest

from pykbroker import testing
from pykbroker.broker.log import closed_logs
from pykbroker.cli import commands
from pykbroker.system.installation import PACKAGE
from pykbroker.testing import process_link
from pykbroker.workbench.admin.project import packing

SOURCES = [path.read_text("utf-8") for path in Path(PACKAGE).rglob("*.py")]
LOGGER = re.compile(r"""(?:get_logger|getLogger)\((.*?)\)""")


def test_each_table_names_modules_that_import():
    needs = [ast.literal_eval(value) for text in SOURCES for value in re.findall(r"(?ms)^NEEDS = (\(.*?\))", text)]
    tables = [
        testing._PLACES.values(),
        process_link._LAZY_MODULES,
        [place.partition(":")[0] for place in commands.COMMANDS.values()],
        [f"workbench.{name}" for name in packing._MODULES.values()],
        [f"broker.{name}" for names in needs for name in names],
    ]
    assert all(tables)
    for names in tables:
        for name in names:
            import_module(f"pykbroker.{name}")


def test_no_string_names_a_module_without_the_folder_of_its_part():
    inner = [path.stem for part in ("broker", "workbench") for path in Path(PACKAGE, part).glob("[a-z]*")]
    without_part = re.compile(rf"""["']pykbroker\.(?:{"|".join(inner)})\b.*""")
    assert not [line for text in SOURCES for line in without_part.findall(LOGGER.sub("", text))]


@pytest.mark.slow
def test_each_string_with_the_folder_of_a_part_imports():
    names = {name for text in SOURCES for name in re.findall(r'"(pykbroker\.(?:broker|workbench)(?:\.\w+)+)"', text)}
    assert len(names) > 20
    for name in names - {"pykbroker.broker.log.records._walk"}:  # only the compiled build has it
        import_module(name)


def test_the_name_of_a_logger_has_no_folder_of_a_part():
    assert closed_logs.logger.name == "pykbroker.log.closed_logs"
    assert not [name for text in SOURCES for name in LOGGER.findall(text) if re.search(r"\.(broker|workbench)\.", name)]
    assert not [text for text in SOURCES if "getLogger(__name__)" in text]
