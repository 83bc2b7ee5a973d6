# SPDX-License-Identifier: Apache-2.0
"""Makes tests/helpers importable from this folder, as the package helpers."""

import pathlib

__path__ = [str(pathlib.Path(__file__).resolve().parents[1] / 'helpers')]
