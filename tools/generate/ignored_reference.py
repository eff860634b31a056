"""Generates the manual's reference of the settings without effect from the reasons in the config specs."""

from collections.abc import Iterable

from tools.generate.configs import Config, load_specs

PAGE = "pykbroker/manual/reference-ignored-settings.md"
_INTRODUCTION = """\
<!-- Generated from protocol_specs/config/ by `python3 tools/dev.py generate`; do not edit. -->
# Settings without effect

The settings of Apache Kafka that pykbroker accepts but does not use, each with the reason.

If you change one of these broker settings from its default, the broker logs that it has no effect, and the
[web page](page.md) marks it. For all other settings, see [settings](settings.md). There are three exceptions:

- Enabling tiered storage or a topology description plug-in is [rejected](limits.md#cluster-features).
- A listener's callback handler for [OAuth](authentication.md#oauth-oauthbearer) does select signed tokens.
- `sasl.jaas.config` [takes effect](authentication.md) with the prefix of a listener and a mechanism."""


def generate() -> dict[str, str]:
    paragraphs = [_INTRODUCTION]
    for kind, configs in load_specs().items():
        if ignored := [config for config in configs if config.why_inert]:
            paragraphs += [f"## {kind.capitalize()} settings", _table(ignored)]
    return {PAGE: "\n\n".join(paragraphs) + "\n"}


def _table(configs: Iterable[Config]) -> str:
    by_reason: dict[str, list[str]] = {}
    for config in configs:
        by_reason.setdefault(config.why_inert, []).append(f"`{config.name}`")
    rows = (f"| {', '.join(names)} | {reason} |" for reason, names in by_reason.items())
    return "\n".join(["| Settings | Why they have no effect |", "|---|---|", *rows])
