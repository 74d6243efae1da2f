"""Draws the rates of the run `writers` as an SVG picture, with one panel for each load.

The picture has no background, and its colours can be read on a white and on a dark page.
"""

from collections.abc import Iterator, Sequence
from html import escape

from processes import Run
from tables import by_load, by_player, median, of_kind

COLUMNS, PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH_MAX, ROW_HEIGHT = 3, 300, 138, 100, 20
TEXT, OURS, PEER = "#737d88", "#2f81f7", "#9aa3ad"


def _text(x: float, y: float, words: str, more: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{more}>{escape(words)}</text>'


def _frame(width: int, height: int, title: str, subtitle: str, body: Sequence[str]) -> str:
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" role="img" fill="{TEXT}" font-size="12" '
        'font-family="Helvetica, Arial, sans-serif">',
        f"<title>{title}</title>", _text(4, 18, title, ' font-weight="bold" font-size="16"'),
        _text(4, 37, subtitle), *body, "</svg>", ""])


def _panel(x: int, y: int, title: str, rates: dict[str, float]) -> Iterator[str]:
    yield _text(x, y, title, ' font-weight="bold" font-size="13"')
    for row, (who, rate) in enumerate(rates.items()):
        top = y + 10 + row * ROW_HEIGHT
        width = max(1, BAR_WIDTH_MAX * rate / max(rates.values()))
        is_ours = who.startswith("Quorum")
        colour = f' fill="{OURS}"' if is_ours else ""
        yield _text(x, top + 11, who.replace("`", ""), colour)
        yield (f'<rect x="{x + LABEL_WIDTH}" y="{top}" width="{width:.1f}" height="14" rx="2" '
               f'fill="{OURS if is_ours else PEER}"/>')
        yield _text(x + LABEL_WIDTH + width + 5, top + 11, f"{rate:,.0f}", colour)


def draw(runs: Sequence[Run]) -> str:
    """Returns an empty text if the runs have no loads."""
    panels = {
        title: {who: median(group, "records_per_second") for who, group in by_player(loads).items()}
        for title, loads in by_load(of_kind(runs, "writers")).items()
    }
    if not panels:
        return ""
    panel_height = 40 + ROW_HEIGHT * max(map(len, panels.values()))
    width = COLUMNS * PANEL_WIDTH
    height = 54 + panel_height * -(-len(panels) // COLUMNS)
    body: list[str] = []
    for index, (name, rates) in enumerate(panels.items()):
        row, column = divmod(index, COLUMNS)
        body += _panel(4 + column * PANEL_WIDTH, 70 + row * panel_height, name, rates)
    return _frame(width, height,
                 "Records a second, fsynced on a majority unless the label says otherwise",
                 "Three nodes and the client on one machine, values of 256 bytes. Each panel has "
                 "its own scale.", body)
