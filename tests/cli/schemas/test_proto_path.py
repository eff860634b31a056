"""The commands, projects and the kit find the imports of a Protobuf repository in the same way."""

import json
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.registry.transfer.files import FileError, read, read_type
from pykbroker.workbench.registry.transfer.proto_path import ProtoPath
from pykbroker.workbench.serde.data_types import parse_type

pytestmark = pytest.mark.slow
ORDER, MONEY, RULES = "proto/shop/order/v1/order.proto", "shop/common/v1/money.proto", "rules/rules.proto"
VALUE, BYTES = {"price": {"cents": 5}}, b"\x0a\2\x08\5"


def proto(body, *imports):
    return 'syntax = "proto3";' + "".join(f'import "{path}";' for path in imports) + body


def money(field="cents"):
    return proto(f"message Money {{ int64 {field} = 1; }}")


@pytest.fixture
def write(tmp_path, monkeypatch):
    (repository := tmp_path / "repository").mkdir()
    monkeypatch.chdir(repository)

    def files(texts):
        for name, text in texts.items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(text)

    files({ORDER: proto("message Order { Money price = 1 [(rules.field).required = true]; }", RULES, MONEY)})
    return files


def used_files(name, *folders, warn=lambda _: None):
    """Returns the files that a type uses, after checking that a registration uses the same ones."""
    paths = {path.resolve() for path in read_type(parse_type(name), warn, ProtoPath(folders))[1]}
    assert paths == {entry.path.resolve() for entry in read([Path(name)], lambda _: None, "s", ProtoPath(folders))}
    return {path.relative_to(Path.cwd().resolve()).as_posix() for path in paths} - {name}


def test_a_file_and_any_folder_around_it_find_an_import_above_it(write):
    write({f"proto/{MONEY}": money()})
    assert used_files(ORDER, warn=pytest.fail) == {f"proto/{MONEY}"}
    for path in (ORDER, "proto/shop/order", "proto/shop", "proto", "."):
        warnings = []
        entries = read([Path(path)], warnings.append)
        assert [(entry.subject, entry.references) for entry in entries] == [(MONEY, {}), ("order", {MONEY: MONEY})]
        assert [f"is read without {RULES}" in warning for warning in warnings] == [True]


def test_the_include_folders_come_first_in_their_order(write):
    write({f"{folder}/{MONEY}": money() for folder in ("proto", "a", "b")} | {f"a/{RULES}": proto("")})
    assert used_files(ORDER, "b", "a") == {f"b/{MONEY}", f"a/{RULES}"}


def test_the_nearest_folder_that_has_all_imports_wins_over_a_nearer_file(write):
    write({"a/b/main.proto": proto("message M { Money m = 1; }", "money.proto", "a/other.proto")})
    write({"a/b/money.proto": money("near"), "money.proto": money(), "a/other.proto": proto("")})
    assert used_files("a/b/main.proto") == {"money.proto", "a/other.proto"}


def test_a_relative_import_works_beside_a_missing_one(write):
    write({"a/main.proto": proto("message M { Money m = 1; }", "../money.proto", RULES), "money.proto": money()})
    warnings = []
    assert used_files("a/main.proto", warn=warnings.append) == {"money.proto"}
    assert RULES in warnings[0]  # the file has no custom option that explains the import


@pytest.mark.parametrize("text", ["message {", proto("message Rule { Other other = 1; }", "other.proto")])
def test_a_faulty_import_for_options_blocks_only_a_registration(write, text):
    write({f"proto/{MONEY}": money(), f"proto/{RULES}": text})
    warnings = []
    assert read_type(parse_type(ORDER), warnings.append)[0].encode(VALUE, "value") == BYTES
    assert "an import that it does not need" in warnings[0]
    with pytest.raises(FileError, match=r"rules\.proto: "):
        read([Path(ORDER)], pytest.fail)


def test_a_missing_import_that_is_needed_is_named_first(write):
    for attempt in (lambda: read([Path("proto")], pytest.fail), lambda: read_type(parse_type(ORDER), pytest.fail)):
        with pytest.raises(FileError, match=f"the type Money, .*{MONEY} and {RULES} cannot be found.*--proto-path"):
            attempt()


def test_a_link_above_the_file_may_not_lead_elsewhere_unless_its_folder_is_given(write, tmp_path):
    (tmp_path / "private.proto").write_text(money())
    (link := Path("proto", MONEY)).parent.mkdir(parents=True)
    link.symlink_to(tmp_path / "private.proto")
    with pytest.raises(FileError, match="leads out of"):
        read([Path(ORDER)], pytest.fail)
    assert len(read([Path(ORDER)], lambda _: None, search=ProtoPath(["proto"]))) == 2


def test_a_folder_may_repeat_a_name_and_have_an_incomplete_copy_of_protobufs_files(write):
    write({"p/v1/a.proto": money(), "p/v2/a.proto": money(), "p/b.proto": money()})
    write({"p/google/protobuf/test.proto": proto("message T { U u = 1; }", "google/protobuf/unittest.proto")})
    warnings = []
    assert [entry.subject for entry in read([Path("p")], warnings.append)] == ["b", "v1/a.proto", "v2/a.proto"]
    assert ["is skipped" in warning for warning in warnings] == [True, False, False]


def test_the_commands_take_an_include_path(write, kafka, capfd):
    write({f"vendor/{MONEY}": money(), "value.json": json.dumps(VALUE)})
    registry, broker = ("--registry", kafka.schema_registry_url), ("-b", kafka.bootstrap_servers)
    assert main(["schemas", "register", ORDER, "--subject", "s", *registry]) == 1
    for verb in (["check", ORDER], ["register", ORDER, "--subject", "s"], ["diff", "s", ORDER]):
        assert main(["schemas", *verb, "-Ivendor", *registry]) == 0
    assert main(["produce", "t", "value.json", "--value-type", ORDER, "--proto-path", "vendor", *broker]) == 0
    capfd.readouterr()
    for options in ([ORDER, "-I", "vendor"], ["subject:s"]):
        assert main(["consume", "t", "-e", "--value-type", *options, *broker]) == 0
        assert json.loads(capfd.readouterr().out) == VALUE


@pytest.mark.parametrize("process", [False, True])
def test_a_project_and_its_kit_use_its_include_path(write, process, caplog):
    project = f'schemas = "proto"\nproto_path = "vendor"\ntopics.t.value_type = "{ORDER}"\n'
    write({f"vendor/{MONEY}": money(), "pykbroker.toml": project})
    with KafkaBroker(project="pykbroker.toml", process=process) as kit:
        assert kit.produce("t", VALUE).value == BYTES
        assert kit.produce("u", VALUE, schema="order").decoded == VALUE
        caplog.clear()
        assert kit.register_schema("again", ORDER) == 2
        assert RULES in caplog.text


def test_a_kit_sees_a_new_file_that_an_import_now_means(write):
    write({MONEY: money("old"), "pykbroker.toml": f'topics.t.value_type = "{ORDER}"'})
    KafkaBroker(project="pykbroker.toml").start().close()
    write({f"proto/{MONEY}": money()})
    with KafkaBroker(project="pykbroker.toml") as kit:
        assert kit.produce("t", VALUE).value == BYTES
    write({"pykbroker.toml": f'proto_path = ["{ORDER}"]'})
    with pytest.raises(ConfigError, match=r"proto_path: .* is not a folder"):
        KafkaBroker(project="pykbroker.toml").start()


def test_the_kit_registers_imports_only_if_the_file_needs_them(write, kafka):
    write({f"old/{MONEY}": money(), f"new/{MONEY}": money("amount")})
    write({"alone.proto": proto("message A {}", "unused.proto"), "unused.proto": proto("")})
    assert kafka.register_schema("alone", "alone.proto") == 1
    with pytest.raises(ValueError, match="proto_path"):
        kafka.register_schema("s", ORDER)
    for subject, folder in (("a", "old"), ("b", "new"), ("c", "old")):
        kafka.register_schema(subject, ORDER, proto_path=folder)
    assert kafka.produce("t", VALUE, schema="c").decoded == VALUE


def test_a_faulty_include_folder_of_a_project_stops_a_command_as_it_stops_up(write, kafka, capfd):
    write(
        {
            f"proto/{MONEY}": money(),
            f"vendor/{MONEY}": "invalid",
            "pykbroker.toml": 'schemas = "proto"\nproto_path = ["vendor"]',
        }
    )
    command = ["schemas", "register", ORDER, "--registry", kafka.schema_registry_url]
    assert main(command) == 1
    assert str(Path("vendor", MONEY)) in capfd.readouterr().err
    assert main([*command, "-Iproto"]) == 0


@pytest.mark.parametrize("is_repository", [False, True])
def test_register_finds_the_versions_that_a_project_has_registered(write, capfd, is_repository):
    write({f"proto/{MONEY}": money("near"), f"vendor/{MONEY}": money(), f"vendor/{RULES}": proto("")})
    write({"proto/shop/t-value.json": '{"$ref": "id.json"}', "proto/shop/id.json": '{"type": "string"}'})
    write({"pykbroker.toml": 'schemas = "proto"\nproto_path = "vendor"'} | ({".git": ""} if is_repository else {}))
    with KafkaBroker(project="pykbroker.toml") as kit:

        def new_subjects(*arguments):
            assert main(["schemas", "register", *arguments, "--json", "--registry", kit.schema_registry_url]) == 0
            results = map(json.loads, capfd.readouterr().out.splitlines())
            return [result["subject"] for result in results if result["new"]]

        for path in (ORDER, "proto/shop/t-value.json", "proto/shop/order", "proto"):
            assert new_subjects(path) == []
        assert new_subjects(ORDER, "-Ivendor/shop") == [MONEY, "order"]


def test_a_project_does_not_apply_to_a_file_outside_it(write, kafka, capfd):
    write({"../other/a.proto": proto("message A {}", RULES), f"vendor/{RULES}": proto("")})
    write({"pykbroker.toml": 'proto_path = "vendor"'})
    assert main(["schemas", "register", "../other/a.proto", "--registry", kafka.schema_registry_url]) == 0
    assert f"is read without {RULES}" in capfd.readouterr().err


@pytest.mark.parametrize("folder", ["other", "schemas/.drafts", "schemas/link"])
def test_a_file_that_up_does_not_register_keeps_its_own_imports(write, kafka, capfd, folder):
    write({"pykbroker.toml": 'schemas = "schemas"\nproto_path = "vendor"'})
    write({f"{top}/money.proto": proto("message Money { string far = 1; }") for top in ("schemas", "vendor")})
    for top in ("other", "schemas/.drafts"):
        write({f"{top}/money.proto": proto("message Money { string near = 1; }")})
        write({f"{top}/t-value.proto": proto("message T { Money price = 1; }", "money.proto")})
    Path("schemas/link").symlink_to("../other")
    assert main(["schemas", "register", f"{folder}/t-value.proto", "--registry", kafka.schema_registry_url]) == 0
    assert capfd.readouterr().err == ""
    assert kafka.produce("t", {"price": {"near": "x"}}, schema="t-value").decoded == {"price": {"near": "x"}}
