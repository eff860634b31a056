"""Builds the config of `pykbroker serve` and `up` from the options, the environment and the project."""

import os
import time
from argparse import Namespace
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.config.directories import all_directories
from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.serve.directories import (
    expand_home,
    need_home,
    own_directory,
    shared_directory,
    with_home,
    without_comma,
)
from pykbroker.cli.serve.options import DEFAULT_PORT
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.config.sources.setting import Setting
    from pykbroker.cli.background.remembered import Remembered
    from pykbroker.workbench.project.model import Project


class Start(NamedTuple):
    """One start of a broker. `options` has only what the parser defines."""

    options: Namespace
    remembered: Remembered | None  # None unless `up` starts the broker
    checkout: str | None
    project: Project | None
    read_at_ns: int  # when the start began to read the project's files
    # --port, --http-port and --registry-port, before `up` has replaced each 0
    requested_ports: tuple[int | None, int | str | None, int | None] = (None, None, None)
    kept_ports: tuple[int, ...] = ()  # of --brokers N --port 0
    copy: str | None = None  # the temporary data directory of --snapshot

    @property
    def is_up_with_project(self) -> bool:
        return self.remembered is not None and self.project is not None and os.path.exists(self.project.path)


def read_start(options: Namespace, remembered: Remembered | None, *, only_types: bool = False) -> Start:
    """Finds the checkout, and calls read_project(). Raises ConfigError."""
    from pykbroker.workbench.project.location import find_checkout

    options = Namespace(**{**vars(options), "settings": [*kafka_settings(options), *options.settings]})
    read_at_ns = time.time_ns()
    path, checkout = find_checkout(options.project)
    is_own_data = remembered is not None or not (options.ephemeral or options.data_dir)
    project = None
    if path is not None:
        from logging import getLogger

        from pykbroker.workbench.project.reader import read_project

        project = read_project(path, only_types=only_types)
        getLogger("pykbroker.project").info("Using the project %s", path)
    elif checkout is not None and is_own_data:
        from pykbroker.cli.background import last_project

        project = last_project.load(checkout)
    return Start(options, remembered, checkout, project, read_at_ns)


def with_ports(start: Start) -> Start:
    """Returns the start with the project's ports and the remembered ones in its options. Raises ConfigError."""
    options = Namespace(**vars(start.options))
    if start.project is not None and start.project.ports:
        use_declared_ports(options, start.project)
    start = start._replace(options=options, requested_ports=(options.port, options.http_port, options.registry_port))
    if start.remembered is None:
        return start
    from pykbroker.cli.background.kept_ports import use_kept_ports

    return start._replace(kept_ports=use_kept_ports(options, start.remembered))


def use_declared_ports(options: Namespace, project: Project) -> dict[str, int]:
    """Sets the declared ports that no option replaces, and returns them.

    --port 0 makes each a free one, so that a second checkout can run.
    """
    from pykbroker.broker.config.parse import given
    from pykbroker.broker.config.sources.environment import SETTINGS_REPORTED_VARIABLE

    quiet = {**os.environ, SETTINGS_REPORTED_VARIABLE: "yes"}
    settings = given(options.config, quiet, options.settings, project=project.as_settings())
    if "process.roles" in settings and "broker" not in settings["process.roles"].value:
        return {}
    is_any, used = options.port == 0, {}
    has_listeners = "listeners" in settings and options.brokers is None  # --brokers N ignores that setting
    for name, option in (("kafka", "port"), ("http", "http_port"), ("registry", "registry_port")):
        is_given = getattr(options, option) is not None or (name == "kafka" and has_listeners)
        if name in project.ports and not is_given:
            used[name] = 0 if is_any else project.ports[name]
            setattr(options, option, used[name])
    return used


def kafka_settings(options: Namespace) -> list[str]:
    from pykbroker.broker.config.known_names import KAFKA_TIMING, KAFKA_VERSION

    version = [f"{KAFKA_VERSION}={options.kafka_version}"] if options.kafka_version else []
    return [*version, f"{KAFKA_TIMING}=true"] if options.kafka_timing else version


def data_directories(start: Start) -> list[str]:
    """Returns the directories that a start would use, which are none with --ephemeral. Raises ConfigError."""
    if start.options.ephemeral:
        return []
    if start.options.brokers is not None:
        return [cluster_directory(start)]
    return all_directories(project_config(start))


def cluster_directory(start: Start) -> str:
    """Returns the directory of --brokers N. Raises ConfigError."""
    given = start.options.data_dir
    if given is None and (own := _own_directory(start)):
        return without_comma(own)
    chosen = shared_directory(is_cluster=True) if given is None else expand_home(given)
    if "," in chosen:
        raise ConfigError(f"--data-dir {chosen}: a cluster has one directory, and its name may have no comma")
    return os.path.abspath(need_home(chosen))


def _own_directory(start: Start) -> str | None:
    """Returns own_directory() in the form that the broker is given.

    For `up` it is relative, so that the project can be moved while the broker runs.
    """
    if (own := own_directory(start.checkout, is_cluster=start.options.brokers is not None)) is None:
        return None
    root = os.path.join(os.path.dirname(os.path.dirname(own)), "")
    if (start.remembered is not None or "," in own) and os.path.join(os.getcwd(), "").startswith(root):
        return os.path.relpath(own)
    return own


def project_config(start: Start, protocol: str = "PLAINTEXT") -> BrokerConfig:
    settings = () if start.project is None else start.project.as_settings()
    return load_config(start.options, os.environ, protocol, settings, _own_directory(start))


def load_config(
    options: Namespace,
    environ: Mapping[str, str],
    protocol: str = "PLAINTEXT",
    project: Sequence[Setting] = (),
    own: str | None = None,
) -> BrokerConfig:
    """Loads the config from all sources. Raises ConfigError.

    `protocol` is for the listener of --host and --port. `own` replaces the default data directory.
    """
    from pykbroker.broker.config.parse import load

    overrides = [*_listener(options, environ, protocol, project), *_overrides(options)]
    config = with_home(load(options.config, environ, overrides, project=project))
    if not options.ephemeral and "log.dirs" not in config.texts and "log.dir" not in config.texts:
        return config.with_overrides({"log.dirs": need_home(without_comma(own) if own else default_data_directory())})
    return config


def _overrides(options: Namespace) -> list[str]:
    data = [] if options.data_dir is None else [f"log.dirs={options.data_dir}"]
    return [*data, *options.settings]


def _listener(options: Namespace, environ: Mapping[str, str], protocol: str, project: Sequence[Setting]) -> list[str]:
    """Returns the settings for --port, --host, --tls and --user: one listener that replaces all configured ones.

    Without --tls and --user, a configured listener with TLS or SASL keeps its name, and so its protocol and settings.
    """
    if options.port is None and options.host is None and protocol == "PLAINTEXT":
        return []
    kept = _protected(options, environ, project)
    if protocol != "PLAINTEXT":
        check_protection_stays(kept, protocol)
        kept = None
    name, protocol = kept or (protocol, protocol)
    written = _written(options.config, environ, options.settings, project)
    host = "localhost" if options.host is None else options.host
    port = DEFAULT_PORT if options.port is None else options.port
    result = []
    if written is not None:
        from pykbroker.broker.config.listeners import client_listeners, security_protocols

        if options.port is None:
            port = next((each.port for each in client_listeners(written) if not kept or each.listener == name), port)
        protocols = security_protocols(written)
        if protocols.get(name) != protocol:
            known = ",".join(f"{each}:{value}" for each, value in {**protocols, name: protocol}.items())
            result.append(f"listener.security.protocol.map={known}")
    listener = f"{name}://{host_and_port(host, port)}"
    if kept:
        if not any(text.partition("=")[0].strip() == "security.inter.broker.protocol" for text in options.settings):
            result.append(f"inter.broker.listener.name={name}")
    elif protocol != "PLAINTEXT":
        result.append(f"security.inter.broker.protocol={protocol}")
        if written is not None and "listeners" in written.texts:
            _warn_listeners_ignored(written.texts["listeners"], listener)
    return [*result, f"listeners={listener}"]


def _protected(options: Namespace, environ: Mapping[str, str], project: Sequence[Setting]) -> tuple[str, str] | None:
    """Returns the name and the protocol of the listener that --port and --host keep. Raises ConfigError."""
    from pykbroker.broker.config.listeners import protected_listener
    from pykbroker.broker.config.parse import given
    from pykbroker.broker.config.sources.environment import SETTINGS_REPORTED_VARIABLE
    from pykbroker.broker.config.sources.setting import COMMAND_LINE

    settings = given(options.config, {**environ, SETTINGS_REPORTED_VARIABLE: "yes"}, options.settings, project=project)
    if "listeners" in settings and settings["listeners"].source == COMMAND_LINE:
        return None  # --set replaces the listener of those options
    return protected_listener({name: setting.value for name, setting in settings.items()})


def check_protection_stays(listener: tuple[str, str] | None, protocol: str) -> None:
    """Raises ConfigError if the `protocol` of --tls or --user lacks the SASL or TLS of the replaced listener."""
    name, configured = listener or ("", "")
    for part, given, missing in (("SASL", "--tls", "--user NAME:PASSWORD"), ("SSL", "--user", "--tls")):
        if part in configured and part not in protocol:
            raise ConfigError(
                f"{given} would change the listener {name} from {configured} to {protocol}. "
                f"Add {missing}, or leave out {given}"
            )


def _warn_listeners_ignored(written: str, listener: str) -> None:
    from logging import getLogger

    message = "listeners=%s is ignored with --tls and --user, which open only %s; change it with --host and --port"
    getLogger("pykbroker.config").warning(message, written, listener)


def _written(
    file: str | None, environ: Mapping[str, str], settings: Sequence[str], project: Sequence[Setting]
) -> BrokerConfig | None:
    """Returns the config without --host and --port. None if it is invalid, or if no file or variable has settings."""
    from pykbroker.broker.config.parse import load
    from pykbroker.broker.config.sources.environment import is_setting

    if file is None and not project and not any(map(is_setting, environ)):
        return None
    from logging import getLogger

    log = getLogger("pykbroker.config")
    log.disabled = True  # warnings are logged later, when the full config is loaded
    try:
        return load(file, environ, settings, project=project)
    except ConfigError:
        return None
    finally:
        log.disabled = False


def default_data_directory() -> str:
    return shared_directory(is_cluster=False)
