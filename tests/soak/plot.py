"""Draws the samples of a soak as an SVG picture, with one panel for each series."""

from collections.abc import Iterator
from html import escape

from series import Samples
from trend import Point

COLUMNS, WIDTH, HEIGHT, MARGIN = 3, 280, 120, 56
TEXT = "#737d88"
COLOURS = {"node 1": "#2f81f7", "node 2": "#d29922", "node 3": "#3fb950"}


def _text(x: float, y: float, words: str, anchor: str = "start", colour: str = TEXT) -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}" fill="{colour}">{escape(words)}</text>'


def _panel(title: str, lines: dict[str, list[Point]], in_writes: bool) -> Iterator[str]:
    end, top = (max(point[axis] for points in lines.values() for point in points) or 1
                for axis in (0, 1))
    yield _text(0, -8, title)
    yield _text(-4, 8, f"{top:.4g}", "end")
    yield _text(-4, HEIGHT, "0", "end")
    yield _text(WIDTH, HEIGHT + 14, f"{end:,.0f} writes" if in_writes else f"{end / 60:.0f} min",
                "end")
    yield f'<path d="M0 0V{HEIGHT}H{WIDTH}" fill="none" stroke="{TEXT}"/>'
    for source, points in lines.items():
        path = " ".join(f"{WIDTH * time / end:.1f},{HEIGHT * (1 - value / top):.1f}"
                        for time, value in points)
        yield f'<polyline points="{path}" fill="none" stroke="{COLOURS.get(source, TEXT)}"/>'


def draw(samples: Samples, in_writes: bool) -> str:
    width = COLUMNS * (WIDTH + MARGIN) + 10
    height = -(-len(samples) // COLUMNS) * (HEIGHT + MARGIN) + 30
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             'font-size="12" font-family="Helvetica, Arial, sans-serif">']
    for index, (source, colour) in enumerate(COLOURS.items()):
        lines.append(_text(MARGIN * (index + 1), 18, source, colour=colour))
    for index, (title, sources) in enumerate(samples.items()):
        row, column = divmod(index, COLUMNS)
        x, y = MARGIN + column * (WIDTH + MARGIN), MARGIN + row * (HEIGHT + MARGIN)
        lines += [f'<g transform="translate({x} {y})">', *_panel(title, sources, in_writes), "</g>"]
    return "\n".join([*lines, "</svg>", ""])
