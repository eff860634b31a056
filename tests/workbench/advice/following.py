"""Changes an attempt as an alternative advises. Fails if the front end lacks what the alternative names."""

import re

from pykbroker.workbench.project.keys import PROJECT_KEYS
from tests.workbench.advice.running import as_list, flags_of


def followed(attempt, mentions, case):
    if case.instead_of:
        attempt = attempt.changed({case.instead_of: None})
    for kind, name, value in mentions:
        if kind == "option":
            attempt = _with_option(attempt, name, value, case)
        elif kind == "command":
            attempt = _with_command(attempt, name, value, case)
        elif kind == "config":
            attempt = attempt._replace(config=attempt.config | {name: value})
        elif kind == "empty":
            attempt = attempt._replace(prepare=None)
        else:
            assert name in PROJECT_KEYS
            attempt = attempt._replace(declared="")
    return attempt


def _with_command(attempt, name, words, case):
    if name.endswith("()"):
        assert (attempt.front_end, name) == ("kit", "load()")
        name = "load"
    assert {word for word in words if word.startswith("-")} <= set(flags_of(name))
    configs = dict(word.split("=") for word in words if name == "topics" and "=" in word)
    loads, content = attempt.loads or name == "load", case.files.get(name, attempt.content)
    return attempt._replace(loads=loads, content=content, config=attempt.config | configs)


def _with_option(attempt, name, value, case):
    assert name in attempt.known_options, f"{attempt.front_end} has no {name}"
    then, files = ({attempt.own_name(key): each for key, each in own.items()} for own in (case.then, case.files))
    if value is True and name in files:
        attempt = attempt._replace(content=files[name])
    old = attempt.options.get(name)
    is_given = old is not None and set(map(str, as_list(value))) <= set(map(str, as_list(old)))
    if (value is True or is_given) and name in then:
        if isinstance(then[name], dict):
            return attempt.changed(then[name])
        value = then[name]
    elif isinstance(value, str | list):
        value = _filled(value, case.then)
        if isinstance(old, list):  # an entry replaces the one for the same column
            column = as_list(value)[0].rpartition("=")[0]
            value = [entry for entry in old if entry.rpartition("=")[0] != column] + as_list(value)
    return attempt.with_own({name: value})


def _filled(value, texts):
    if isinstance(value, list):
        return [_filled(entry, texts) for entry in value]
    return re.sub("[A-Z][A-Z:]+", lambda word: texts.get(word[0], word[0]), value)
