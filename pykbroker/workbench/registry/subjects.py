"""Names of subjects. `:.name:subject` is a subject in the context `.name`, and `:.name:` is that context itself."""

import re
from typing import Final

from pykbroker.workbench.registry.errors import Code, RegistryError

DEFAULT_CONTEXT: Final = "."
GLOBAL_CONTEXT: Final = ".__GLOBAL"  # has only settings, which apply to all contexts
ALL_CONTEXTS: Final = ":*:"
MAX_SUBJECT_LENGTH: Final = 1000  # characters
_CONTROL: Final = re.compile("[\x00-\x1f\x7f-\x9f]")


def is_qualified(subject: str) -> bool:
    """Returns whether the name starts with a context, which may be the default one."""
    return subject.startswith(":.")


def split(subject: str) -> tuple[str, str]:
    """Returns the context and the name within it."""
    if not is_qualified(subject):
        return DEFAULT_CONTEXT, subject
    context, _, name = subject[1:].partition(":")
    return context, name


def context_named(text: str) -> str:
    """Returns the context that a path names as `name`, `.name` or `:.name:`."""
    return "." + text.strip(":").removeprefix(".")


def context_of(subject: str) -> str:
    return split(subject)[0]


def join(context: str, name: str) -> str:
    return name if context == DEFAULT_CONTEXT else f":{context}:{name}"


def within(context: str, subject: str) -> str:
    """Returns the usual spelling of `subject`, which is in `context` unless it names another one than the default."""
    own, name = split(subject)
    return join(context if own == DEFAULT_CONTEXT else own, name)


def has_prefix(subject: str, prefix: str) -> bool:
    """Returns whether `subject` is in the context of `prefix`, or `prefix` starts with `:*:`, and its name matches."""
    context, name = split(subject)
    wanted, start = (context, prefix.removeprefix(ALL_CONTEXTS)) if prefix.startswith(ALL_CONTEXTS) else split(prefix)
    return context == wanted and name.startswith(start)


def is_in_scope(subject: str, scope: str | None) -> bool:
    """Returns whether `scope` is the subject itself or its context. None stands for the default context."""
    return scope == subject or (scope or "") == join(context_of(subject), "")


def check(subject: str, *, for_settings: bool = False) -> None:
    """Raises RegistryError if nothing may be stored under this name."""
    context, name = split(subject)
    if len(subject) > MAX_SUBJECT_LENGTH:
        problem = f"it has more than {MAX_SUBJECT_LENGTH} characters"
    elif _CONTROL.search(subject):
        problem = "it contains a control character"
    elif name in ("__GLOBAL", "__EMPTY") or (context == GLOBAL_CONTEXT and not for_settings):
        problem = "the name is reserved"
    elif not name and not for_settings:
        problem = "it names only a context"
    else:
        return
    raise RegistryError(Code.INVALID_SUBJECT, f"The subject {subject[:100]!r} is not valid: {problem}")
