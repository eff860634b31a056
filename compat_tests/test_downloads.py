"""A download is repeated only if its inputs have changed, it has failed, or its folder is gone."""

import shutil

import pytest

from compat_tests.downloads import once


def test_a_download_is_skipped_only_after_it_has_succeeded_with_the_same_inputs(tmp_path):
    (pins := tmp_path / "pins").write_text("a==1")
    stamp = tmp_path / "store" / "stamp"

    def downloads(*inputs):
        calls = []
        once(stamp, [pins, *inputs], lambda: calls.append(1))
        return bool(calls)

    with pytest.raises(ZeroDivisionError):
        once(stamp, [pins], lambda: 1 / 0)
    assert [downloads(), downloads(), downloads("b"), downloads("b")] == [True, False, True, False]
    pins.write_text("a==2")
    assert [downloads("b"), downloads("b")] == [True, False]
    shutil.rmtree(stamp.parent)
    assert downloads("b")
