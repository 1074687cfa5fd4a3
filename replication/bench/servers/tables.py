"""Prints rows of measurements, each of which may have a target."""
import json
import math
from typing import Any

Result = dict[str, Any]


def format_cell(cell: Result) -> str:
    value, low, high = cell["value"], cell["at_least"], cell["at_most"]
    is_met = (low is None or value >= low) and (high is None or value <= high)
    text = f"{value:,.{cell['digits']}f}".replace("inf", "never").replace("nan", "?")
    return text + (" " if is_met else "!")


def print_table(scenario: str, rows: list[Result]) -> None:
    titles: list[str] = []
    targets: dict[str, str] = {}
    for row in rows:
        at = 0
        for cell in row["cells"]:  # keeps the order of each row's columns
            title, low, high = cell["title"], cell["at_least"], cell["at_most"]
            if title not in titles:
                titles.insert(at, title)
            at = titles.index(title) + 1
            targets[title] = f">={low} " if low is not None else "" if high is None \
                else f"<={high} "
    lines = [[scenario, *(title + " " for title in titles)],
             ["target", *(targets[title] for title in titles)]]
    for row in rows:
        texts = {cell["title"]: format_cell(cell) for cell in row["cells"]}
        lines.append([f"{row['system']}: {row['case']}", *(texts.get(t, "- ") for t in titles)])
    widths = [max(len(text) for text in column) for column in zip(*lines)]
    for first, *rest in lines:
        print(f"{first:{widths[0]}}", *(f"{text:>{n}}" for text, n in zip(rest, widths[1:])))
    print(flush=True)


def print_json(bench: str, rows: list[Result]) -> None:
    for cell in (cell for row in rows for cell in row["cells"]):
        cell["value"] = cell["value"] if math.isfinite(cell["value"]) else None
    print(json.dumps({"bench": bench, "rows": rows}, indent=1))
