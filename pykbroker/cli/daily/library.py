"""Whether the installed kafka-python will do; projects that use the test kit may have pinned an older one."""


def lack() -> str | None:
    """What to tell the user; None where all is well."""
    advice = "run `pip install --upgrade kafka-python`, or install pykbroker apart by `pipx install pykbroker`"
    try:
        from kafka import __version__ as version
    except ImportError as error:
        return f"this command needs kafka-python 3, which cannot be loaded ({error}): {advice}"
    if int(version.partition(".")[0]) < 3:
        return f"this command needs kafka-python 3, but {version} is installed: {advice}"
    return None
