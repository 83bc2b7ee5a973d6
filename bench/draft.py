# SPDX-License-Identifier: Apache-2.0
"""The rows of the benchmark page that have been measured so far, so that an interrupted run can resume."""

import json
import shutil
from pathlib import Path
from typing import Any

import report


class Draft:
    """ABOUT names the commit, the machine and the baselines. Rows from any others are discarded."""

    def __init__(self, path: Path, about: dict[str, Any]) -> None:
        self.path, self.about = path, about
        saved = json.loads(path.read_text()) if path.exists() else {}
        self.rows: report.Rows = saved['rows'] if saved.get('about') == about else {}

    def missing(self) -> list[str]:
        return [name for name in report.PAGE_ROWS if name not in self.rows]

    def add(self, row: dict[str, Any]) -> None:
        self.rows[row['row']] = {field: value for field, value in row.items() if value is not None}

        new = self.path.with_suffix('.new')
        new.write_text(json.dumps({'about': self.about, 'rows': self.rows}, indent=1) + '\n')
        new.replace(self.path)

    def publish(self) -> None:
        assert not self.missing()
        shutil.move(self.path, report.RESULTS)
        report.write()
