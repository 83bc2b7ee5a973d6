# SPDX-License-Identifier: Apache-2.0
"""Lists the functions of a public header, so that each can have a link to the header's manual page.

usage: functions.py HEADER
"""

import re
import sys
from pathlib import Path

if __name__ == '__main__':
    print(*re.findall(r'^(?!typedef)\w[\w *]*\b(kv_\w+)\(', Path(sys.argv[1]).read_text('utf-8'), re.MULTILINE))
