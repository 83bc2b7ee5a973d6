# SPDX-License-Identifier: Apache-2.0
"""Import this first: it lets a test of the Redis port import the helpers in tests/cli."""

import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'cli'))
