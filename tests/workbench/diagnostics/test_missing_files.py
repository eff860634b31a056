"""`pykbroker why` reports a partition whose older segments have been deleted under the running broker."""

import pytest

from pykbroker.cli.main import main
from tests.support import http_broker

pytestmark = pytest.mark.slow


def test_only_files_that_the_broker_has_not_deleted_itself_are_reported(tmp_path, monkeypatch, capfd):
    monkeypatch.setattr(http_broker, "COMMAND", [word for word in http_broker.COMMAND if word != "--ephemeral"])
    data = tmp_path / "data"
    with http_broker.served(f"--data-dir={data}", "--topic=old") as api:
        assert main(["topics", "delete", "old", "--yes", "-b", api.bootstrap]) == 0
        assert main(["topics", "create", "rolled", "-c", "segment.bytes=1048576", "-b", api.bootstrap]) == 0
        (record := tmp_path / "record.txt").write_text("x" * 600_000)
        for _ in range(2):  # the second record starts a new segment
            assert main(["produce", "rolled", str(record), "-b", api.bootstrap]) == 0
        assert main(["why", "--url", api.url]) == 0
        sealed, _ = sorted((data / "rolled-0").glob("*.log"))
        sealed.unlink()
        capfd.readouterr()
        assert main(["why", "--url", api.url]) == 1
        assert f"cannot find segment files of 1 partition, such as {sealed}" in capfd.readouterr().out
        assert main(["why", "--url", api.url, "rolled"]) == 1
        assert "is well" not in capfd.readouterr().out
