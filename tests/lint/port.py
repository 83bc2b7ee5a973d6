# SPDX-License-Identifier: Apache-2.0
"""The port's engine reaches no clock, socket or log, and only the command table names a command's function.

usage: port.py ROOT NM ENGINE_ARCHIVE LOWER_ARCHIVE...
"""

import re
import sys

from lint import Tap, c_files, read_lines
from pure import impure, run_nm

TABLE = 'server/redis/commands/resp_commands.'
USE = re.compile(r'(?<!^void )\bcmd_[a-z_]+\b(?![.*])')


def main(root, nm, engine, *lower):
    tap = Tap()
    needed = impure(run_nm(nm, engine), ''.join(run_nm(nm, archive) for archive in lower))
    # The shards of a node share the table of claims.
    tap.check('the engine gets time and transport from its host',
              [name for name in needed if not name.startswith('pthread_mutex_')])
    paths = [path for path in c_files(root) if path.startswith('server/redis/') and not path.startswith(TABLE)]
    tap.check('only the table names the function of a command',
              [f'{path}: {line.strip()}' for path in paths for line in read_lines(root, path) if USE.search(line)])
    tap.finish()


if __name__ == '__main__':
    main(*sys.argv[1:])
