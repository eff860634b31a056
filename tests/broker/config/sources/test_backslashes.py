"""Windows paths in settings."""

import os

import pytest

from pykbroker.broker.config.parse import ConfigError, given, load
from pykbroker.system import paths


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.setattr(paths, "HAS_DRIVES", True)

    def values(*lines):
        file = tmp_path / "server.properties"
        file.write_bytes("\r\n".join(lines).encode())
        return {name: setting.value for name, setting in given(str(file), {}, []).items()}

    return values


@pytest.mark.parametrize("name", ["log.dirs", "metadata.log.dir", "listener.name.a.ssl.keystore.location"])
@pytest.mark.parametrize(
    "path", [r"C:\data\kafka", r"C:\users\me\new", r"C:\u1234", "C:\\data\\", "D:\\", r"\\host\c$\x", r".\tmp"]
)
def test_a_path_is_read_as_windows_shows_it(read, name, path):
    assert read("# was C:\\", f"{name} = {path}", "node.id=3") == {name: path, "node.id": "3"}


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        (r"C:\\data\\new", r"C:\data\new"),
        (r"C\:\\m\u00fcller", r"C:\müller"),
        (r"C:/Program\ Files", "C:/Program Files"),
        (r"\\\\host\\share", r"\\host\share"),
        ("C:\\new,\\\n  D:\\two", r"C:\new,D:\two"),
    ],
)
def test_escapes_and_continued_lines_still_work(read, written, meant):
    assert read(f"log.dirs={written}", r"broker.rack=a\tb") == {"log.dirs": meant, "broker.rack": "a\tb"}


def test_windows_path_on_another_system_gets_a_hint(read, monkeypatch):
    monkeypatch.setattr(paths, "HAS_DRIVES", False)
    with pytest.raises(ConfigError, match=r"line 1: .* or / in a path"):
        read(r"log.dirs=C:\users\me")


@pytest.mark.parametrize("path", [r"C:\x", r"\\host\c$\x", "//host/c$/x", r"\\?\C:\x"])
def test_drive_and_share_paths_are_not_taken_for_placeholders(path):
    assert load(None, {}, [f"log.dirs={path}"]).log_dirs == [path]


@pytest.mark.parametrize("separator", ["/", "\\"])
def test_a_provider_reads_a_file_on_a_drive(read, tmp_path, monkeypatch, separator):
    monkeypatch.chdir(tmp_path)
    folder = str(tmp_path) if tmp_path.drive else "C:"
    os.makedirs(folder, exist_ok=True)
    path = f"{folder}/new".replace(os.sep, "/").replace("/", separator)
    (tmp_path / path).write_text("rack=east")
    kind = "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider"
    assert read("config.providers=file", kind, f"broker.rack=${{file:{path}:rack}}")["broker.rack"] == "east"
