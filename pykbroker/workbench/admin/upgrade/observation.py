"""Reads from a kit which removed request versions and settings it has seen, and what its release would reject."""

from typing import NamedTuple

from pykbroker.broker.config.releases.tolerance import OWN_SETTINGS, later_settings
from pykbroker.broker.config.sources.old_values import is_old_value
from pykbroker.events.removed import REMOVED_USES, RemovedInKafka4, Tolerated
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.operation import operation


class Observation(NamedTuple):
    """`version` is None for the default."""

    version: str | None
    has_had_client: bool
    uses: list[RemovedInKafka4]
    is_incomplete: bool
    tolerated: list[Tolerated] = []  # noqa: RUF012 - never changed


@operation(public=False)
async def observe_removed(kit: LocalCluster) -> Observation:
    """Returns what the kit has seen since its start. Restarts and clear() do not reset that."""
    uses = REMOVED_USES.get()
    assert uses is not None
    release = next(iter(kit.nodes.all.values())).config.release
    # The nodes' configs no longer have the values that were replaced, and also have the kit's own settings.
    for name, text in kit.options.settings.items():
        if is_old_value(name.strip(), text):
            uses.add(RemovedInKafka4(None, "setting", f"{name.strip()}={text.strip()}", was_accepted=True))
        for use in later_settings(release, "broker", name.strip(), text, OWN_SETTINGS) if release else ():
            uses.add_tolerated(use)
    # A request in an unsupported version is rejected before it is listed.
    has_had_client = kit.part(Requests).has_had_client or any(use.kind == "request version" for use in uses.all())
    version = str(release) if release else None
    return Observation(version, has_had_client, uses.all(), uses.is_incomplete, uses.tolerated())
