"""An input that causes a message with advice."""

from typing import Any, NamedTuple

SUBJECT = "s"
_EMPTY: dict[str, Any] = {}


class Case(NamedTuple):
    """`says` is a phrase of the message. Options are named as in the kit, and a list is an option that can be repeated.

    A setting in the message is followed as it is printed. `then` has what the user must add: the text for a placeholder
    such as FIELD, and the value for an option that the message names without a new value. None leaves that option out,
    and a dict changes several.

    `files` has the content for an option that is meant for another file with the same message, as in "If it has no
    header". For a command such as save, it has the file that the user gets in that way.

    A case runs in each front end of `only` that has its options. The check for completeness uses the first.
    """

    says: str
    file: str
    content: str | bytes
    options: dict[str, Any] = _EMPTY
    then: dict[str, Any] = _EMPTY
    files: dict[str, str | bytes] = _EMPTY
    only: str = "project kit page command"  # the cheapest first; there is also "pipe"
    instead_of: str | None = None  # the option that each alternative replaces
    names_options: bool = True  # false if no option can help, so that the message must name none
    schema: Any = None  # of SUBJECT, which a file of rows uses unless `options` has "schema"
    declared: str | None = None  # lines for the topic in the broker's project, which has `schema` as TOPIC-value
    loads: bool = False  # the command and the kit use `load`
    partitions: int | None = 1  # with None, the topic is missing
    config: dict[str, Any] = _EMPTY
    prepare: Any = None  # gets the kit after the topic is created
