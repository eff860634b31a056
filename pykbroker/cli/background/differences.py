"""Shows how a running broker differs from its project, and runs `pykbroker apply`."""

import os
from argparse import Namespace
from collections.abc import Sequence
from shlex import quote
from typing import Any

from pykbroker.cli.background import control, foreground
from pykbroker.cli.background.folder import Folder, State
from pykbroker.cli.background.readiness import private_client, why_not_ready
from pykbroker.cli.client.screen import Failure, remark, warn
from pykbroker.cli.common.output import as_json
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.serve.directories import client_file_in, shown
from pykbroker.system.exit_codes import BROKEN
from pykbroker.text import words
from pykbroker.text.advice import Target
from pykbroker.text.escaping import one_line
from pykbroker.workbench.discovery.http_client import RequestFailed
from pykbroker.workbench.project.difference import FEATURE_LEVELS, Difference, Kind, Obstacle
from pykbroker.workbench.project.location import FILE_NAME

_TIMEOUT = 600.0  # seconds, in which the broker may check and load large records files
_ALTERED = Kind.CONFIG, Kind.PARTITIONS  # by `topics alter`
_MOVING_KEYS = " New records of a key may then go to another partition."
_STAGES = {"compare": "Comparing the broker with its project", "apply": "Applying the project"}


def project_of(folder: Folder, state: State) -> str | None:
    """Returns the file of a running broker, because several files can share a folder. It may be missing."""
    return folder.absolute(state.project_name) if state.project_name else folder.project


def request(folder: Folder, state: State, action: str = "compare") -> list[Difference]:
    """Returns the differences that remain after `action`. Raises Failure if the broker cannot compare."""
    return [each for each in _request(folder, state, action) if each.kind is not Kind.OWN_RETENTION]


def _request(folder: Folder, state: State, action: str) -> list[Difference]:
    project = project_of(folder, state)
    if project is None or not os.path.lexists(project):
        raise Failure(f"there is no {shown(project) if project else f'{FILE_NAME} here'}")
    if (client := private_client(state, _TIMEOUT)) is None:
        raise Failure("the broker's private port is not published")
    try:
        with shown_if_slow(_STAGES[action]):
            response = client.ask(f"/project/{action}", {"project": project})
    except RequestFailed as error:
        raise Failure(str(error)) from None
    for warning in response["warnings"]:
        warn(Target(state.addresses[0], _client_file(folder, state)).direct(warning))
    fields = ({name: each[name] for name in Difference._fields if name in each} for each in response["differences"])
    found = [Difference(**each) for each in fields]
    return [each._replace(kind=Kind(each.kind), obstacle=each.obstacle and Obstacle(each.obstacle)) for each in found]


def apply(folder: Folder, options: Namespace) -> int:
    if (state := control.wait_until_ready(folder)) is None:
        stopped = f"{folder.broker_name} is not running: `{folder.command('up')}` starts it."
        raise Failure(f"{foreground.rejection(folder, 'apply') or stopped} Nothing was changed.")
    if problem := why_not_ready(folder, state):
        raise Failure(f"{folder.broker_name} is not ready. {problem} Nothing was changed.")
    try:
        found = _request(folder, state, "compare")
    except Failure as failure:
        raise Failure(f"{words.ended(failure)} Nothing was changed.") from None
    plan = [each for each in found if each.kind is not Kind.OWN_RETENTION]
    planned = [each for each in plan if each.obstacle is None]
    if planned and not options.json:
        print(f"Removing {words.count(len(planned), 'difference')}:")
        print(*(f"  {one_line(describe(folder, each))}" for each in planned), sep="\n", flush=True)
    try:
        left = request(folder, state, "apply") if planned else plan
    except Failure as failure:
        raise Failure(f"{words.ended(failure)} `{folder.command('status')}` shows what is left.") from None
    if options.json:
        remaining = {each[:3] for each in left}
        applied = [as_fields(folder, state, each) for each in planned if each[:3] not in remaining]
        print(as_json({"applied": applied, "differences": [as_fields(folder, state, each) for each in left]}))
    elif left:
        print("Not applied:", *lines(folder, state, left), sep="\n")
    else:
        print("The broker matches its project.")
    # A topic that the listed commands delete cannot be altered after them.
    recreated = {_deleted_name(each) for each in left if _recreates_topic(each)}
    for each in found:
        if each.kind is Kind.OWN_RETENTION and each.name not in recreated:
            command = _alter_command(folder, state, [each])
            remark(f"{describe(folder, each)} To let the broker's default delete its records, run `{command}`.")
    return BROKEN if left else 0


def as_fields(folder: Folder, state: State, difference: Difference) -> dict[str, Any]:
    return difference._asdict() | {
        "text": describe(folder, difference),
        "commands": commands(folder, state, difference),
    }


def lines(folder: Folder, state: State, differences: Sequence[Difference]) -> list[str]:
    """Returns a line for each difference, and the commands for those that `apply` leaves, which work in this order.

    Differences that need the same commands share them. `apply` comes last, because it fails while any other is left.
    """
    again, result = folder.command("apply"), []
    recreated = {_deleted_name(each): each for each in differences if _recreates_topic(each)}
    steps: dict[tuple[str, ...], list[Difference]] = {}
    safe: dict[str, list[Difference]] = {}  # a topic's changes are safe only together
    for each in differences:
        if each.kind in _ALTERED and each.obstacle is None:
            safe.setdefault(each.name, []).append(each)
    restarts = any(each.kind is Kind.SETTING for each in differences)
    for each in differences:
        alters_topic = each.kind in _ALTERED
        if (alters_topic or each.kind is Kind.UNDECLARED_TOPIC) and each.name in recreated:
            needed = commands(folder, state, recreated[each.name])
        elif each.obstacle and each.kind is not Kind.EXPIRING_RECORDS:
            needed = commands(folder, state, each)
        elif alters_topic and restarts:  # a start loads records, and applies retention, to the topic as it is
            needed = [_alter_command(folder, state, safe[each.name])]
        else:
            result.append(f"  {one_line(describe(folder, each))}")
            continue
        steps.setdefault(tuple(needed), []).append(each)
    deletes_topics = bool(recreated) or any(map(_needs_reset, differences))
    if deletes_topics:
        result.append("  First stop your consumers. They would commit their old offsets, and skip the new records.")
    # A reset follows the other commands, which would find nothing to delete after it.
    for step, group in sorted(steps.items(), key=lambda item: _needs_reset(item[1][0])):
        *others, last = sorted(group, key=_recreates_topic)
        due = [command for command in step if command != again]
        result += [f"  {one_line(describe(folder, each))}" for each in others]
        consequence = _consequence(state, last) if due else " This depends on a schema that is listed here."
        result.append(f"  {one_line(describe(folder, last))}{consequence}")
        result += [f"      {one_line(command)}" for command in due]
    if steps and any(again in commands(folder, state, each) for each in differences):
        result += ["  To finish:", f"      {one_line(again)}"]
    if deletes_topics:
        result.append("  Then restart your applications.")
    return result


def _needs_reset(difference: Difference) -> bool:
    return (difference.kind, difference.obstacle) == (Kind.SCHEMA, Obstacle.LOSES_DATA)


def _recreates_topic(difference: Difference) -> bool:
    kinds = Kind.TOPIC, Kind.PARTITIONS, Kind.REPLICAS, Kind.RECORDS, Kind.CHANGED_RECORDS, Kind.DELETED_RECORDS
    return difference.obstacle is Obstacle.LOSES_DATA and difference.kind in kinds


def _deleted_name(difference: Difference) -> str:
    """Returns the topic that must be deleted to remove the difference."""
    return (difference.kind is Kind.TOPIC and difference.actual) or difference.name


def describe(folder: Folder, difference: Difference) -> str:
    kind, key, actual, declared = difference.kind, difference.key or "", difference.actual, difference.declared
    name, file = words.name(difference.name), folder.relative(key) if key else "`generate`"
    values = f"is {'not set' if actual is None else actual}, and the project declares {declared or 'none'}"
    match kind:
        case Kind.PARTITIONS | Kind.REPLICAS:
            count = words.count(int(actual or 0), kind.removesuffix("s"))
            moving = "" if difference.obstacle else _MOVING_KEYS
            return f"The topic {name} has {count}, and the project declares {declared}.{moving}"
        case Kind.TOPIC if actual:
            return f"The topic {name} is missing, and its name collides with that of the topic {actual}."
        case Kind.SETTING if difference.name == FEATURE_LEVELS:
            return f"The data has the feature levels of Kafka {actual}, so the new features of {declared} are off."
        case Kind.EXPIRING_RECORDS:
            now = "`now = true` to the topic, or " if actual == "retention.ms" else ""
            return (
                f"{file} cannot be loaded into the topic {name}, because its {actual} would soon delete the records. "
                f'In the project, add {now}`"{actual}" = -1` to the topic\'s `config`. '
                f"Then run `{folder.command('apply')}`."
            )
        case Kind.SCHEMA if difference.obstacle is Obstacle.INCOMPATIBLE:
            reasons = "".join(f" {words.ended(reason)}" for reason in difference.reasons)
            return f"The subject {name} lacks the schema of {file}, which is incompatible with it.{reasons}"
        case Kind.CHANGED_RECORDS if not key:
            return f"The rules, count, options or `keys:` topics of {name} have changed since it was generated."
        case Kind.LATER_VERSIONS:
            latest = (actual or "").rpartition(",")[2]
            return f"The latest schema of {name} is version {latest}, and the project's file is version {declared}."
    return {
        Kind.TOPIC: f"The topic {name} is missing.",
        Kind.CONFIG: f"{key} of the topic {name} {values}.",
        Kind.OWN_RETENTION: f"The topic {name} keeps {key}={actual}, which the project does not declare.",
        Kind.UNDECLARED_TOPIC: f"The topic {name} is no longer declared.",
        Kind.TYPES: f"The key or value type of the topic {name} has changed.",
        Kind.PARTITIONER: f"The partitioner of the topic {name} has changed.{_MOVING_KEYS}",
        Kind.RECORDS: f"The topic {name} lacks the records of {file}.",
        Kind.CHANGED_RECORDS: f"{file} or its options have changed since it was loaded into the topic {name}.",
        Kind.DELETED_RECORDS: f"Retention or a purge has deleted records of {file} from the topic {name}.",
        Kind.COMPATIBILITY: f"The registry's compatibility level is {actual} instead of {declared}.",
        Kind.SCHEMA: f"The subject {name} lacks the schema of {file}.",
        Kind.UNDECLARED_SUBJECT: f"The subject {name} is no longer declared.",
        Kind.SETTING: f"At the start, {difference.name} {values.replace('is', 'was', 1)}.",
    }[kind]


def _consequence(state: State, difference: Difference) -> str:
    match difference.obstacle, difference.kind:
        case None, _:
            return " To change that:"
        case Obstacle.NEEDS_RESTART, _ if difference.name == FEATURE_LEVELS:
            return " To raise the levels, which cannot be undone:"
        case Obstacle.NEEDS_RESTART, _:
            return f" This needs a restart{'' if state.directories else ', which deletes the data of --ephemeral'}:"
        case Obstacle.OVERRIDDEN, _:
            return " An option, a variable or --config overrides the project. To use the project's value:"
        case Obstacle.INCOMPATIBLE, _:
            return " Make the file compatible. Or, to replace the stored versions, which keeps the records:"
        case _, Kind.SCHEMA:
            return (
                " The registry has another schema under the version in that name. To add a version, restore the file, "
                "and save your change in one that is named after the subject. To delete all data and start again:"
            )
        case _, Kind.SETTING:
            return f" A new start would delete records of {words.names(difference.affected)}. To accept that:"
        case _, Kind.TOPIC:
            return f" To keep {difference.actual}, declare that name instead. To delete it with all its records:"
        case _, Kind.CONFIG:
            return " The broker would then delete records. To accept that:"
        case _, Kind.LATER_VERSIONS | Kind.UNDECLARED_SUBJECT:
            others = " and the subjects that refer to them" if difference.affected else ""
            return f" To delete those schemas{others}, whose records stay readable:"
    return " To delete the topic with all its records" + (
        ":" if difference.kind is Kind.UNDECLARED_TOPIC else ", and create it again:"
    )


def commands(folder: Folder, state: State, difference: Difference) -> list[str]:
    """Returns the commands that remove the difference."""

    def client(line: str, *flags: str, name: str = difference.name) -> str:
        return _client_command(folder, state, line, flags, name)

    again = folder.command("apply")
    match difference.obstacle, difference.kind:
        case None | Obstacle.NEEDS_SCHEMA, _:
            return [again]
        case _, Kind.EXPIRING_RECORDS:
            return []
        case Obstacle.OVERRIDDEN, _:
            setting = quote(f"{difference.name}={difference.declared}")
            return [folder.command("down"), f"{folder.command('up')} --set {setting}"]
        case Obstacle.NEEDS_RESTART, _ if difference.name == FEATURE_LEVELS:
            return [folder.command("down"), f"{folder.command('up')} --upgrade-features"]
        case Obstacle.NEEDS_RESTART, _ if state.options is not None:
            return [folder.command("restart") + ("" if state.directories else " --yes")]
        case Obstacle.LOSES_DATA, Kind.SETTING:
            return [folder.command("down"), f"{folder.command('up')} --yes"]
        case _, Kind.SETTING:
            return [folder.command("down"), folder.command("up")]
        case _, Kind.CONFIG:
            return [_alter_command(folder, state, [difference])]
        case Obstacle.LOSES_DATA, Kind.SCHEMA:
            return [f"{folder.command('reset')} -y"]
        case _, Kind.SCHEMA | Kind.LATER_VERSIONS | Kind.UNDECLARED_SUBJECT:
            result = [client("schemas delete", "-y", name=subject) for subject in difference.affected]
            if difference.actual:
                result += [client("schemas delete", "-y", "--version", each) for each in difference.actual.split(",")]
            else:
                result.append(client("schemas delete", "-y"))
            return [*result, again] if difference.affected or difference.kind is Kind.SCHEMA else result
    delete = client("topics delete", "-y", name=_deleted_name(difference))
    return [delete, *([] if difference.kind is Kind.UNDECLARED_TOPIC else [again])]


def _alter_command(folder: Folder, state: State, of_topic: Sequence[Difference]) -> str:
    flags: list[str] = []
    for each in of_topic:
        if each.declared is None:
            flags += "--unset", each.key or ""
        elif each.kind is Kind.PARTITIONS:
            flags += "--partitions", each.declared
        else:
            flags += "-c", f"{each.key}={each.declared}"
    return _client_command(folder, state, "topics alter", flags, of_topic[0].name)


def _client_command(folder: Folder, state: State, line: str, flags: Sequence[str], name: str) -> str:
    # The name comes last, because it may look like an option.
    ending = ["--", name] if name.startswith("-") else [name]
    return " ".join(["pykbroker", line, *map(quote, flags), *_connection(folder, state), *map(quote, ending)])


def _connection(folder: Folder, state: State) -> list[str]:
    """Returns the options with which a command reaches this broker, and no other, from the working directory."""
    if login := _client_file(folder, state):
        return ["-F", shown(login)]
    return ["-b", state.addresses[0]] if folder.is_named else []


def _client_file(folder: Folder, state: State) -> str | None:
    return client_file_in(map(folder.absolute, filter(None, [state.client_files, *state.directories[:1]])))
