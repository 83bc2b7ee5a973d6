# SPDX-License-Identifier: Apache-2.0
"""Turns the requests of disruption.py into figures, and those into a table and a plot."""

import math
from pathlib import Path
from typing import NamedTuple, TypedDict

from disruption_faults import FAULT_SECONDS, FAULTS

PLOT = Path(__file__).resolve().parent.parent / 'docs/images/disruption.svg'

FIRST_SECOND, LAST_SECOND = -1, FAULT_SECONDS + 3  # from the start of the fault
POINTS_PER_SECOND = 5
SLOW_MS = 100

COLUMNS = {'library': 'kvd, library', 'port': 'kvd, Redis client of another node',
           'own_port': 'kvd, Redis client of that node', 'leader': "etcd's leader", 'follower': "etcd's follower"}
PLOTTED_FAULTS = ['kill', 'freeze', 'loss', 'delay']

# Of the plot, in pixels. Its scale is logarithmic, from 1 ms on.
PANEL_WIDTH, PANEL_HEIGHT, GAP, MARGIN, TITLE_HEIGHT = 220, 88, 16, 56, 24
DECADES = ['1 ms', '10 ms', '100 ms', '1 s', '10 s']


class Request(NamedTuple):
    due: float  # seconds from the start of the fault
    ms: float
    failed: bool


class Figures(TypedDict):
    requests: int
    slow: int
    failed: int
    slowest_ms: float
    timeline_ms: list[float]  # the slowest of those that were due in each step; 0 if none was


Outcomes = dict[str, dict[str, Figures]]  # by fault and column


def summarize(requests: list[Request]) -> Figures:
    timeline = [0.0] * ((LAST_SECOND - FIRST_SECOND) * POINTS_PER_SECOND)
    for request in requests:
        step = math.floor((request.due - FIRST_SECOND) * POINTS_PER_SECOND)
        if 0 <= step < len(timeline):
            timeline[step] = max(timeline[step], round(request.ms, 1))

    # A request that was in flight when the fault began counts too.
    met = [request for request in requests if request.due + request.ms / 1000 >= 0]
    return {'requests': len(met), 'slow': sum(request.ms > SLOW_MS for request in met),
            'failed': sum(request.failed for request in met), 'slowest_ms': max(request.ms for request in met),
            'timeline_ms': timeline}


def cell(figures: Figures) -> str:
    parts = [f'{figures["slowest_ms"]:,.0f} ms']
    if figures['slow']:
        percent = 100 * figures['slow'] / figures['requests']
        parts.append(f'{percent:.0f}% slow' if percent >= 10 else f'{percent:.2g}% slow')
    if figures['failed']:
        parts.append(f'{figures["failed"]:,} failed')
    return '; '.join(parts)


def table(outcomes: Outcomes) -> str:
    lines = [['One node of three', *COLUMNS.values()], ['---'] * (1 + len(COLUMNS))]
    for fault, columns in outcomes.items():
        lines.append([FAULTS[fault].title, *(cell(columns[name]) if name in columns else '-' for name in COLUMNS)])
    return ''.join(f'| {" | ".join(line)} |\n' for line in lines)


def section(outcomes: Outcomes) -> str:
    return (f'{table(outcomes)}\n'
            f'![Latency over time in kvd and etcd, while one node is in trouble](../images/{PLOT.name})\n\n'
            f'The plot shows the slowest request of every {1000 // POINTS_PER_SECOND} ms, with the fault shaded.\n')


def x_of(second: float) -> float:
    return round(PANEL_WIDTH * (second - FIRST_SECOND) / (LAST_SECOND - FIRST_SECOND), 1)


def y_of(ms: float) -> float:
    height = math.log10(max(ms, 1)) / (len(DECADES) - 1)
    return round(PANEL_HEIGHT * (1 - min(height, 1)), 1)


def label(x: float, y: float, text: str, anchor: str = 'middle', weight: str = 'normal') -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}" font-weight="{weight}">{text}</text>'


def panel(left: int, top: int, timeline_ms: list[float]) -> str:
    grid = ''.join(f'M0 {y_of(10 ** decade)}h{PANEL_WIDTH}' for decade in range(len(DECADES)))
    points = ' '.join(f'{x_of(FIRST_SECOND + (step + 0.5) / POINTS_PER_SECOND)},{y_of(ms)}'
                      for step, ms in enumerate(timeline_ms) if ms)
    return (f'<g transform="translate({left} {top})">'
            f'<path d="M{x_of(0)} 0H{x_of(FAULT_SECONDS)}V{PANEL_HEIGHT}H{x_of(0)}z" fill="#fdf0dc"/>'
            f'<path d="{grid}" stroke="#d0d7de"/>'
            f'<polyline points="{points}" fill="none" stroke="#0b5cad" stroke-width="1.5"/></g>')


def plot(outcomes: Outcomes) -> str:
    """An SVG with a panel for each of PLOTTED_FAULTS and each column."""
    lefts = {name: MARGIN + i * (PANEL_WIDTH + GAP) for i, name in enumerate(COLUMNS)}
    parts = [label(left + PANEL_WIDTH / 2, GAP, COLUMNS[name], weight='bold') for name, left in lefts.items()]

    top = TITLE_HEIGHT
    for fault in PLOTTED_FAULTS:
        parts.append(label(MARGIN, top + GAP, f'The node {FAULTS[fault].title.lower()}', 'start'))
        top += TITLE_HEIGHT
        parts += [label(MARGIN - 6, top + y_of(10 ** decade) + 4, text, 'end')
                  for decade, text in enumerate(DECADES)]
        parts += [panel(left, top, outcomes[fault][name]['timeline_ms']) for name, left in lefts.items()]
        top += PANEL_HEIGHT + GAP

    parts += [label(left + x_of(second), top, f'{second} s')
              for left in lefts.values() for second in range(0, LAST_SECOND, 2)]
    width, height = MARGIN + len(COLUMNS) * (PANEL_WIDTH + GAP), top + GAP
    return '\n'.join([f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" '
                      'font-family="sans-serif" font-size="12" fill="#1f2328">',
                      f'<rect width="{width}" height="{height}" fill="#fff"/>', *parts, '</svg>\n'])
