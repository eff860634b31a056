"""The user's choices for reading a file."""

import codecs
from collections.abc import Callable

# Python has these codecs too, but no file is saved in them, and some need quadratic time.
_NOT_FOR_FILES = ("idna", "punycode", "unicode-escape", "raw-unicode-escape", "undefined")


class ReadOptions:
    """An option that is None is guessed, and `on_warning` is called for each guess that may be wrong.

    If `is_command` is true, messages name the options as the command line does. Raises ValueError."""

    def __init__(
        self,
        on_warning: Callable[[str], object],
        delimiter: str | None = None,
        header_row: int | None = None,
        encoding: str | None = None,
        *,
        is_command: bool = False,
    ) -> None:
        self._on_warning = on_warning
        self._is_command = is_command
        self._reported: set[str] = set()
        self.delimiter = "\t" if delimiter in (r"\t", "tab") else delimiter
        self.header_row = header_row
        self.encoding = None if encoding is None else self._codec_name(encoding)
        if self.delimiter is not None and (len(self.delimiter) != 1 or self.delimiter in '"\r\n'):
            expected = "one character other than a quote or a line end, or the word tab"
            raise ValueError(f"{self.name('delimiter')} must be {expected}, not {delimiter!r:.40}")
        if header_row is not None and header_row < 1:
            raise ValueError(f"{self.name('header_row')} must be a line number, 1 or more, not {header_row}")

    @property
    def implies_csv(self) -> bool:
        return self.delimiter is not None or self.header_row is not None

    def name(self, option: str) -> str:
        """Returns the name of an option as the user types it."""
        return f"--{option.replace('_', '-')}" if self._is_command else f"`{option}`"

    def warn(self, kind: str, message: str) -> None:
        """Reports only the first warning of each kind, even if the file is read twice."""
        if kind not in self._reported:
            self._reported.add(kind)
            self._on_warning(message)

    def _codec_name(self, encoding: str) -> str:
        problem = ValueError(f"unknown {self.name('encoding')} {encoding!r:.40}: use a name such as utf-8 or cp1251")
        try:
            name = codecs.lookup(encoding).name
            "".encode(name)  # rejects codecs that are not for text, such as hex
        except (LookupError, ValueError):
            raise problem from None
        if name in _NOT_FOR_FILES:
            raise problem
        return name
