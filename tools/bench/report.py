"""Formats the results: each broker's median, their ratio, and whether the target is reached."""

import statistics
from collections.abc import Mapping, Sequence

Results = Mapping[str, Mapping[str, Sequence[float]]]  # broker → figure → a value per counted round


def table(results: Results, targets: Mapping[str, str]) -> str:
    """Returns the results as a table. The ratio is the first broker's median divided by the second's."""
    names = list(results)
    lines = [
        f"{'median of the counted rounds':46}" + "".join(f"{name:>13}" for name in names) + f"{'ratio':>8}  target"
    ]
    for figure in results[names[0]]:
        medians = [statistics.median(results[name][figure]) for name in names if figure in results[name]]
        ratio = medians[0] / medians[1] if len(medians) > 1 and medians[1] else None
        target = targets.get(figure, "")
        lines.append(
            f"{figure:46}"
            + "".join(f"{value:13.3g}" if value < 1000 else f"{value:13,.0f}" for value in medians)
            + (f"{ratio:8.2f}" if ratio is not None else " " * 8)
            + (f"  {target:9} {verdict(target, medians[0], ratio)}" if target else "")
        )
    return "\n".join(lines)


def verdict(target: str, ours: float, ratio: float | None) -> str:
    """Returns "reached" or "missed".

    A target with a unit limits pykbroker's value. A target without one limits the ratio of pykbroker to Kafka.
    """
    sign, limit, *unit = target.split()
    value = ours if unit else ratio
    if value is None:
        return ""
    return "reached" if (value <= float(limit) if sign == "≤" else value >= float(limit)) else "missed"
