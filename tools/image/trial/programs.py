"""Downloads Docker and Compose for the private engine into a cache. Nothing is installed on the machine."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

CACHE = Path(os.environ.get("PYKBROKER_IMAGE_CACHE") or Path.home() / ".cache" / "pykbroker-image")
DEBIAN_PACKAGES = {"buildah": "buildah", "debootstrap": "debootstrap", "ip": "iproute2"}
_DOCKER_VERSION, _COMPOSE_VERSION = "20.10.24", "5.5.1"
# Debian 12 keeps only the latest revision of a package, so only the upstream version can be pinned.
_ENGINE_PACKAGES = (
    *(f"docker.io={_DOCKER_VERSION}*", "containerd=1.6.20*", "runc=1.1.5*", "tini"),
    *("iptables", "libip6tc2", "libnfnetlink0", "libnetfilter-conntrack3", "libnftnl11"),
)
ENGINE = CACHE / f"docker-{_DOCKER_VERSION}"
COMPOSE = CACHE / f"compose-{_COMPOSE_VERSION}" / "bin" / "docker-compose"


def lack() -> str | None:
    """Returns why this machine cannot have a private engine, or None."""
    if sys.platform != "linux" or os.geteuid() != 0:
        return "a private Docker engine needs root on Debian 12"
    absent = [program for program in (*DEBIAN_PACKAGES, "micromamba") if not shutil.which(program)]
    return f"a private Docker engine needs {', '.join(absent)} on PATH" if absent else None


def are_there() -> bool:
    return not lack() and ENGINE.exists() and COMPOSE.exists()


def download() -> None:
    """Raises CalledProcessError."""
    CACHE.mkdir(parents=True, exist_ok=True)
    if not COMPOSE.exists():
        create = ("micromamba", "create", "--quiet", "--yes", "-c", "conda-forge")
        subprocess.run([*create, "-p", COMPOSE.parents[1], f"docker-compose={_COMPOSE_VERSION}"], check=True)
    if ENGINE.exists():
        return
    with tempfile.TemporaryDirectory(dir=CACHE) as folder:
        fetch = ("apt-get", "download", "-qq", "-o", "Acquire::Retries=3")
        subprocess.run([*fetch, *_ENGINE_PACKAGES], cwd=folder, check=True)
        root = Path(folder, "root")
        for package in Path(folder).glob("*.deb"):
            subprocess.run(["dpkg", "--extract", package, root], check=True)
        for name in ("iptables", "ip6tables"):
            (root / "usr/sbin" / name).symlink_to("xtables-nft-multi")
        root.rename(ENGINE)
