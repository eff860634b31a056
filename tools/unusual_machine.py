"""Runs the README's test command as on a machine that differs from a developer's in every respect.

The run has another user, Debian's own Python, folders with a space and a non-ASCII letter in their names, a locale
without UTF-8, and a time zone that is not a whole hour from UTC. It needs root and Debian.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tools import debian
from tools.environment import ROOT

PYTHON = Path("/usr/bin/python3")
USER_ID = 65534  # nobody
# Turkish has a decimal comma, and the upper case of its "i" is not "I".
LANGUAGE, CHARSET = "tr_TR", "ISO-8859-9"
TIME_ZONE = "<+1245>-12:45<+1345>,M9.5.0/2:45,M4.1.0/3:45"  # the Chatham Islands, in a form that needs no tzdata
# pip needs most of these to reach the machine's package index.
KEPT_PREFIXES = ("PIP_", "SSL_CERT_")
KEPT_VARIABLES = ("CI", "REQUESTS_CA_BUNDLE", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "PYKBROKER_FIRST_SEED")


def is_possible() -> bool:
    return sys.platform == "linux" and os.geteuid() == 0 and shutil.which("apt-get") is not None


def run_tests(options: list[str]) -> int:
    """Runs `tools/dev.py test` in a temporary copy of the checkout, and returns its exit code."""
    if not is_possible():
        sys.exit("This run needs root on Debian, because it changes the user and installs Debian's Python.")
    if not (_has_packages() or debian.install("python3-venv", "locales")):
        print("Installing Debian's python3-venv and locales failed.", flush=True)
        return 1
    with tempfile.TemporaryDirectory(prefix="pykbroker-") as folder:
        home = Path(folder, "Zoë's home")
        checkout = home / "my projects" / "pykbroker"
        _copy_checkout(checkout)
        variables = _prepare_home(home)
        subprocess.run(["chown", "--recursive", f"{USER_ID}:{USER_ID}", folder], check=True)
        command = [str(PYTHON), "tools/dev.py", "test", *options]
        print(f"+ {' '.join(command)} (as user {USER_ID}, in {checkout}, with LANG={variables['LANG']})", flush=True)
        return subprocess.call(
            command, cwd=checkout, env=variables, user=USER_ID, group=USER_ID, extra_groups=[], umask=0o077
        )


def _has_packages() -> bool:
    if not (PYTHON.exists() and Path("/usr/share/i18n/locales", LANGUAGE).exists()):
        return False
    return subprocess.run([PYTHON, "-c", "import ensurepip"], capture_output=True).returncode == 0


def _copy_checkout(target: Path) -> None:
    """Copies the files that git does not ignore, including uncommitted changes. Like a download, it has no history."""
    listing = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT)
    for name in map(os.fsdecode, listing.split(b"\0")):
        if (ROOT / name).is_file():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, target / name)


def _prepare_home(home: Path) -> dict[str, str]:
    """Creates the locale and the folder for temporary files, and returns the environment of the run."""
    locale, locales, temporary = f"{LANGUAGE}.{CHARSET}", home / "locales", home / "temporary files"
    locales.mkdir()
    temporary.mkdir()
    subprocess.run(["localedef", "--inputfile", LANGUAGE, "--charmap", CHARSET, locales / locale], check=True)
    kept = {
        name: value
        for name, value in os.environ.items()
        if name.startswith(KEPT_PREFIXES) or name.upper() in KEPT_VARIABLES
    }
    return kept | {
        "HOME": str(home),
        "LANG": locale,
        "LOCPATH": str(locales),
        "PATH": os.defpath,
        "SHELL": "/bin/false",
        "TMPDIR": str(temporary),
        "TZ": TIME_ZONE,
    }
