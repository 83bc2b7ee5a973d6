# SPDX-License-Identifier: Apache-2.0
"""Draws each docs/diagrams/NAME.txt as docs/images/NAME.svg, which follows the reader's light or dark scheme.

usage: diagrams.py [--write]      Without --write, it reports as TAP whether the images are up to date.

A source begins with its title, and then "sequence A B C" or "grid A B C", which names the columns. A sequence shows
their names and lifelines. Each further line is one row, whose items are separated by " | ":

    A -> B text      a request            [A] text         a box
    B --> A text     a response           [A B]* text      a highlighted box across columns
    A -x B text      a lost message       (A C) text       a caption

In a box, " / " begins a second line.
"""

import re
import sys
from html import escape
from pathlib import Path

DOCS = Path(__file__).resolve().parents[1]
WIDTH, MARGIN, ROW_HEIGHT, LINE_HEIGHT = 800, 12, 36, 18
CHARACTER_WIDTH = 7  # on average, in a wide font
ARROW = re.compile(r'(\w+) (->|-->|-x) (\w+) (.+)')
BOX = re.compile(r'([\[(])(\w+) ?(\w*)[\])](\*?) (.+)')
# The image has a background of its own, because a page may be dark while the system is light.
STYLE = '''
svg { font: 13px system-ui, sans-serif; text-anchor: middle }
text { fill: #1f2328 } path { stroke: #1f2328; fill: none; stroke-width: 1.3 }
.page, rect.caption { fill: #fff } text.caption { font-weight: bold } .response { stroke-dasharray: 5 4 }
rect.box { fill: #f4f6f8; stroke: #8c959f } rect.highlight { fill: #ddf0ff; stroke: #0a5cc2; stroke-width: 2 }
.lifeline { stroke: #c4ccd4 } .cross { stroke: #cf222e; stroke-width: 2.5 }
@media (prefers-color-scheme: dark) {
  text { fill: #e2e8ee } path { stroke: #e2e8ee } .page, rect.caption { fill: #12161c }
  rect.box { fill: #1c222b; stroke: #6e7681 } rect.highlight { fill: #14304f; stroke: #79b8ff }
  .lifeline { stroke: #3d444d } .cross { stroke: #ff7b72 }
}
'''


class Diagram:
    def __init__(self, columns: list[str]) -> None:
        self.column_width = (WIDTH - 2 * MARGIN) // len(columns)
        self.centres = {name: MARGIN + self.column_width * (2 * n + 1) // 2 for n, name in enumerate(columns)}
        self.top = MARGIN  # of the next row
        self.shapes: list[str] = []

    def text(self, words: str, x: int, y: int, room: int, kind: str) -> None:
        if len(words) * CHARACTER_WIDTH > room:
            raise ValueError(f'"{words}" does not fit; shorten it to {room // CHARACTER_WIDTH} characters')
        self.shapes.append(f'<text class="{kind}" x="{x}" y="{y}">{escape(words)}</text>')

    def arrow(self, sender: str, sign: str, receiver: str, words: str) -> None:
        start, end, y = self.centres[sender], self.centres[receiver], self.top + 22
        direction = 1 if end > start else -1
        if sign == '-x':
            end -= 20 * direction
            self.shapes.append(f'<path class="cross" d="M{end - 5} {y - 5}l10 10m0 -10l-10 10"/>')
        else:
            self.shapes.append(f'<path d="M{end - 8 * direction} {y - 4}L{end} {y}l{-8 * direction} 4"/>')
        self.shapes.append(f'<path class="{"response" if sign == "-->" else "request"}" d="M{start} {y}H{end}"/>')
        self.text(words, start + direction * self.column_width // 2, y - 7, self.column_width, 'label')

    def box(self, first: str, last: str, kind: str, words: str, height: int) -> None:
        left = self.centres[first] - self.column_width // 2 + 4
        width = self.centres[last] - self.centres[first] + self.column_width - 8
        self.shapes.append(f'<rect class="{kind}" x="{left}" y="{self.top + 3}" width="{width}" '
                           f'height="{height - 8}" rx="5"/>')
        lines = words.split(' / ')
        y = self.top + (height - LINE_HEIGHT * (len(lines) - 1)) // 2 + 4
        for number, line in enumerate(lines):
            self.text(line, left + width // 2, y + number * LINE_HEIGHT, width, kind)

    def row(self, items: list[str]) -> None:
        height = ROW_HEIGHT + LINE_HEIGHT * max(item.count(' / ') for item in items)
        for item in items:
            if arrow := ARROW.fullmatch(item):
                self.arrow(*arrow.groups())
            elif box := BOX.fullmatch(item):
                bracket, first, last, star, words = box.groups()
                kind = {'(': 'caption', '[': 'box', '[*': 'highlight'}[bracket + star]
                self.box(first, last or first, kind, words, height)
            else:
                raise ValueError(f'"{item}" is no arrow, box or caption; see the top of {__file__}')
        self.top += height


def draw(source: str) -> str:
    title, head, *rows = filter(None, source.splitlines())
    kind, *columns = head.split()
    diagram = Diagram(columns)
    actors = columns if kind == 'sequence' else []
    if actors:
        diagram.row([f'({name}) {name}' for name in actors])
    for row in rows:
        diagram.row(row.split(' | '))

    height = diagram.top + MARGIN
    return '\n'.join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
        f'viewBox="0 0 {WIDTH} {height}">',
        '<!-- Generated by docs/site/diagrams.py -->',
        f'<title>{escape(title)}</title>',
        f'<style>{STYLE}</style>',
        '<rect class="page" width="100%" height="100%" rx="6"/>',
        *(f'<path class="lifeline" d="M{diagram.centres[name]} {ROW_HEIGHT}V{diagram.top}"/>' for name in actors),
        *diagram.shapes,
        '</svg>\n'])


def main(arguments: list[str]) -> int:
    if arguments not in ([], ['--write']):
        sys.exit(__doc__)
    sources = sorted(DOCS.glob('diagrams/*.txt'))
    print(f'1..{len(sources)}')
    status = 0
    for number, source in enumerate(sources, 1):
        image, svg = DOCS / f'images/{source.stem}.svg', draw(source.read_text(encoding='utf-8'))
        if arguments:
            image.write_text(svg, encoding='utf-8')
        if image.exists() and image.read_text(encoding='utf-8') == svg:
            print(f'ok {number} - {image.name} matches its source')
        else:
            print(f'not ok {number} - {image.name} is out of date; run docs/site/diagrams.py --write')
            status = 1
    return status


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
