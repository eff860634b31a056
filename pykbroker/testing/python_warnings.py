"""Decides which notices of a filter, a dump or a schema file are Python warnings. For fill(), see WARNING_KINDS.

The commands share these notices and keep gaining new ones. Under `-W error`, a new warning would fail a test that has
passed, so only those that tests already expect with pytest.warns() are warnings.
"""

import warnings

from pykbroker.testing import notices

# A phrase from each notice that was a warning in 0.6.0. Never add one. If you reword a notice, update its phrase.
OF_FILTERS = (
    "No record has the ",
    "A record that cannot be decoded",
    "is read as a 64-bit integer",
    "also a valid record with the schema id",
    "lacks or defines with another type",
    "is compared exactly as written",
    "`contains` looks for a field",
    "`contains` cannot be applied",
    "which also means null",
    "is never null in these records",
    "is not in ISO 8601 format",
    "Case and spaces count",
    "which cannot be compared with",
    "is compared alphabetically",
    "has no time zone, so it is taken as UTC",
    "holds a time shortly after",
    "is compared with the first moment",
    "is an enum without the symbol",
    "is binary data, so",
)
OF_DUMPS = (
    "does not end with the event DONE",
    "has a cursor for a further page",
    " is loaded, not ",
    "an offset occurs again in its partition",
    "it has U+FFFD",
    "an editor converted the dump",
    "there is no timestamp, so",
    "kafkacat before 1.4",
    "kafka-ui exports the text",
    "do not match headersSize",
    "rpk prints an empty key",
    "is loaded as a tombstone",
    "kafkactl does not mark data",
    "kafkactl sorts headers",
    "which kafkactl prints only with",
)
OF_SCHEMAS = (
    "read as Windows-1252",
    "it may be a record, not a schema",
    "it only contains schemas",
    "it fits JSON Schema too",
)


def report(notice: str, released: tuple[str, ...], stacklevel: int) -> None:
    """Issues a warning if the notice has one of the `released` phrases. Otherwise shows it like the kit's notices."""
    if any(phrase in notice for phrase in released):
        warnings.warn(notice, stacklevel=stacklevel + 1)
    else:
        notices.show(notice)
