"""Runs the README's test command as on a machine that differs from a developer's in every respect.

The run has another user, folders with a space and a non-ASCII letter in their names, a locale without UTF-8, and a
time zone that is not a whole hour from UTC. It needs root, Debian and micromamba.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tools import debian
from tools.environment import OLDEST_PYTHON, ROOT

USER_ID = 65534  # nobody
# Turkish has a decimal comma, and the upper case of its "i" is not "I".
LANGUAGE, CHARSET = "tr_TR", "ISO-8859-9"
TIME_ZONE = "<+1245>-12:45<+1345>,M9.5.0/2:45,M4.1.0/3:45"  # the Chatham Islands, in a form that needs no tzdata
# pip needs most of these to reach the machine's package index.
KEPT_PREFIXES = ("PIP_", "SSL_CERT_")
KEPT_VARIABLES = ("CI", "REQUESTS_CA_BUNDLE", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "PYTHONHASHSEED")


def is_possible() -> bool:
    return sys.platform == "linux" and os.geteuid() == 0 and all(map(shutil.which, ("apt-get", "micromamba")))


def run_tests(options: list[str]) -> int:
    """Runs `tools/dev.py test` in a temporary copy of the checkout, and returns its exit code."""
    if not is_possible():
        sys.exit("This run needs root and micromamba on Debian, because it changes the user and installs a Python.")
    if not (Path("/usr/share/i18n/locales", LANGUAGE).exists() or debian.install("locales")):
        print("Installing Debian's package locales failed.", flush=True)
        return 1
    with tempfile.TemporaryDirectory(prefix="pykbroker-") as folder:
        home = Path(folder, "Zoë's home")
        checkout = home / "my projects" / "pykbroker"
        _copy_checkout(checkout)
        python = _install_python(Path(folder, "python"))
        variables = _prepare_home(home) | {"PATH": f"{python.parent}:{os.defpath}"}
        subprocess.run(["chown", "--recursive", f"{USER_ID}:{USER_ID}", folder], check=True)
        command = [str(python), "tools/dev.py", "test", *options]
        print(f"+ {' '.join(command)} (as user {USER_ID}, in {checkout}, with LANG={variables['LANG']})", flush=True)
        return subprocess.call(
            command, cwd=checkout, env=variables, user=USER_ID, group=USER_ID, extra_groups=[], umask=0o077
        )


def _install_python(prefix: Path) -> Path:
    """Returns a new Python from conda-forge, because the other user cannot read one in root's home."""
    # Hard links would make the other user the owner of the files in micromamba's cache.
    options = ("--quiet", "--yes", "--always-copy", "-c", "conda-forge")
    subprocess.run(["micromamba", "create", *options, "-p", prefix, f"python={OLDEST_PYTHON}"], check=True)
    return prefix / "bin" / "python3"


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
        "SHELL": "/bin/false",
        "TMPDIR": str(temporary),
        "TZ": TIME_ZONE,
    }
