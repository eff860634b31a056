import pytest

from tools.publish import ReleaseError, files
from tools.publish.__main__ import main

LINUX = "pykbroker-1.2.3-cp314-abi3-manylinux1_x86_64.manylinux_2_34_x86_64.manylinux_2_5_x86_64.whl"
MAC = "pykbroker-1.2.3-cp314-abi3-macosx_11_0_universal2.whl"
NAMES = [
    "pykbroker-1.2.3.tar.gz",
    "pykbroker-1.2.3-py3-none-any.whl",
    LINUX,
    "pykbroker-1.2.3-cp314-abi3-manylinux2014_aarch64.manylinux_2_17_aarch64.whl",
    MAC,
    "pykbroker-1.2.3-cp314-abi3-win_amd64.whl",
]


def test_the_files_of_a_release_are_accepted():
    files.check(NAMES, "1.2.3")


def test_a_missing_folder_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setattr("sys.argv", ["publish", "check-files", "--dist", str(tmp_path / "dist")])
    with pytest.raises(SystemExit, match="found 0"):
        main()


@pytest.mark.parametrize("missing", NAMES)
def test_each_file_is_required(missing):
    with pytest.raises(ReleaseError, match="found 0"):
        files.check([name for name in NAMES if name != missing], "1.2.3")


@pytest.mark.parametrize(
    ("replaced", "added", "problem"),
    [
        (None, "pykbroker-1.2.3-cp313-cp313-manylinux_2_17_x86_64.whl", "is not part of a release"),
        (None, "pykbroker-1.2.2.tar.gz", "is not part of a release"),
        (None, "pykbroker-1.2.3-cp314-abi3-manylinux_2_17_x86_64.whl", "found 2"),
        (MAC, "pykbroker-1.2.3-cp314-abi3-macosx_26_0_universal2.whl", "is not part of a release"),
        (MAC, "pykbroker-1.2.3-cp314-abi3-macosx_11_0_arm64.whl", "is not part of a release"),
        (LINUX, "pykbroker-1.2.3-cp314-abi3-linux_x86_64.whl", "is not part of a release"),
        (LINUX, "pykbroker-1.2.3-cp314-abi3-manylinux_2_34_x86_64.whl", "needs a glibc newer than 2.28"),
    ],
)
def test_any_other_file_is_rejected(replaced, added, problem):
    with pytest.raises(ReleaseError, match=problem):
        files.check([added, *(name for name in NAMES if name != replaced)], "1.2.3")
