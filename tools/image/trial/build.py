"""Builds the Dockerfile with buildah, on a base image made from Debian and conda-forge. No image is pulled."""

import fcntl
import fnmatch
import hashlib
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
from ast import literal_eval
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from tools import image_python
from tools.environment import ROOT
from tools.image.trial.programs import CACHE

DOCKERFILE = ROOT / "tools" / "image" / "Dockerfile"
_DEBIAN_RELEASE = "trixie"  # as in the real base image
_BASE_PACKAGES = "ca-certificates,netbase,tzdata"
# Not /usr/local itself, where conda-forge's libraries would take precedence over Debian's for every program.
_PYTHON_PREFIX = Path("/usr/local/python")
_BASE_PATH = "/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"
_PIP_SETTINGS = ("index-url", "extra-index-url", "proxy", "trusted-host", "cert")
_NAME = "localhost/pykbroker"
_BUILDAH = ("buildah", f"--root={CACHE}/storage", f"--runroot={CACHE}/run", "--storage-driver=overlay")


@contextmanager
def context() -> Iterator[tuple[Path, str]]:
    """Copies the files that the Dockerfile needs. Yields their folder, and an image name that has their digest."""
    text = DOCKERFILE.read_text()
    lines = re.findall(r"^COPY (?!--from)(.+) \S+$", text.replace("\\\n", ""), re.MULTILINE)
    ignored = re.findall(r"^\*\*/(.+)$", DOCKERFILE.with_suffix(".dockerignore").read_text(), re.MULTILINE)
    digest = hashlib.sha256(text.encode())
    with tempfile.TemporaryDirectory() as folder:
        for source in " ".join(lines).split():
            for path in [ROOT / source, *sorted((ROOT / source).rglob("*"))]:
                name = path.relative_to(ROOT)
                if path.is_file() and not any(fnmatch.filter(name.parts, pattern) for pattern in ignored):
                    (folder / name).parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(path, folder / name)
                    digest.update(bytes(name) + hashlib.sha256((folder / name).read_bytes()).digest())
        yield Path(folder), f"pykbroker-test:{digest.hexdigest()[:16]}"


@contextmanager
def archive() -> Iterator[tuple[str, BinaryIO]]:
    """Yields the image's name and its file for `docker load`. Only the layers whose inputs have changed are built."""
    with (CACHE / "lock").open("w") as lock, context() as (folder, name):
        fcntl.flock(lock, fcntl.LOCK_EX)
        path, draft = CACHE / f"{name.partition(':')[2]}.tar", CACHE / "draft.tar"
        if not path.exists():
            _build(folder)
            for older in CACHE.glob("*.tar"):
                older.unlink()
            _output(*_BUILDAH, "push", "--quiet", _NAME, f"docker-archive:{draft}:pykbroker:latest")
            draft.rename(path)
        file = path.open("rb")
    with file:
        yield name, file


def _build(source: Path) -> None:
    (base,) = set(re.findall(r"^FROM (\S+)", DOCKERFILE.read_text(), re.MULTILINE))
    if not _exists(base):
        _make_base(base)
    with tempfile.TemporaryDirectory() as folder:
        options = ["--pull-never", "--isolation=chroot", "--layers"]
        options += [f"--volume={file}:{target}:ro" for target, file in _download_settings(Path(folder)).items()]
        # Without a tag, the layers of the build stage would be pruned, and downloaded again next time.
        for stage in (["--target=build", f"--tag={_NAME}-build"], [f"--tag={_NAME}"]):
            subprocess.run([*_BUILDAH, "build", *options, *stage, f"--file={DOCKERFILE}", source], check=True)
    _output(*_BUILDAH, "rm", "--all")  # an interrupted build leaves containers in our store, which block the pruning
    _output(*_BUILDAH, "rmi", "--prune")


def _make_base(name: str) -> None:
    """Commits a minimal Debian with Python under the name of the Dockerfile's base image."""
    print(f"Creating a replacement for {name} with debootstrap and micromamba. This is done only once.", flush=True)
    mirrors = _output("apt-get", "indextargets", "--format=$(REPO_URI)", "Label: Debian").split()
    container = _output(*_BUILDAH, "from", "scratch")
    try:
        root = Path(_output(*_BUILDAH, "mount", container))
        options = ["--variant=minbase", f"--include={_BASE_PACKAGES}"]
        subprocess.run(["debootstrap", *options, _DEBIAN_RELEASE, root, *mirrors[:1]], check=True)
        for package in root.glob("var/cache/apt/archives/*.deb"):
            package.unlink()
        _install_python(root)
        _output(*_BUILDAH, "config", f"--env=PATH={_BASE_PATH}", container)
        _output(*_BUILDAH, "commit", "--quiet", container, name)
    finally:
        _output(*_BUILDAH, "rm", container)


def _install_python(root: Path) -> None:
    """Installs conda-forge's Python under /usr/local of `root`, where the real base image has its own."""
    create = ("micromamba", "create", "--quiet", "--yes", "--always-copy", "-c", "conda-forge")
    place = (f"--prefix={root / _PYTHON_PREFIX.relative_to('/')}", f"--relocate-prefix={_PYTHON_PREFIX}")
    subprocess.run([*create, *place, f"python={image_python.PINNED_RELEASE}"], check=True)
    for program in ("python", "python3"):
        (root / "usr/local/bin" / program).symlink_to(_PYTHON_PREFIX / "bin" / program)


def _download_settings(folder: Path) -> dict[str, Path]:
    """Writes this machine's package index, proxies and certificates as files. Returns them by their path in the build.

    The files are only mounted, so the image does not keep their content.
    """
    listed = dict(line.split("=", 1) for line in _output(sys.executable, "-m", "pip", "config", "list").splitlines())
    pip = {
        name: literal_eval(listed[f"{section}.{name}"])
        for section in ("global", "install", ":env:")
        for name in _PIP_SETTINGS
        if f"{section}.{name}" in listed
    }
    files = {"/etc/pip.conf": folder / "pip.conf", "/etc/apt/apt.conf.d/90host": folder / "apt.conf"}
    apt = [line for line in _output("apt-config", "dump").splitlines() if re.match(r"Acquire::https?::Proxy\b", line)]
    if certificates := pip.get("cert") or ssl.get_default_verify_paths().cafile:
        pip["cert"] = "/run/host-ca.crt"
        files[pip["cert"]] = Path(certificates)
        apt.append(f'Acquire::https::CaInfo "{pip["cert"]}";')
    lines = [f"{name} = {' '.join(value.split())}" for name, value in pip.items()]
    (folder / "pip.conf").write_text("\n".join(["[global]", *lines, ""]))
    (folder / "apt.conf").write_text("\n".join([*apt, ""]))
    return files


def _exists(image: str) -> bool:
    return (
        subprocess.run([*_BUILDAH, "inspect", "--type=image", image], capture_output=True, check=False).returncode == 0
    )


def _output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
