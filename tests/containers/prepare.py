# SPDX-License-Identifier: Apache-2.0
"""Builds the image with scripts/image on a base from debootstrap, and leaves its files and settings in CACHE.

usage: prepare.py DEBS CACHE DEBIAN      (as root; DEBIAN is the cache of tests/packaging, whose Debian it shares)
"""

import json
import os
import shutil
import sys
import tempfile

from runtime import SOURCE, must, write

sys.path.insert(0, os.path.join(SOURCE, 'tests', 'packaging'))
import packages  # noqa: E402


def main(debs, cache, debian):
    if packages.missing():
        return  # containers.py says why it skips
    packages.bootstrap(debian)
    os.makedirs(cache, exist_ok=True)
    shutil.rmtree(cache + '/root', ignore_errors=True)
    with tempfile.TemporaryDirectory(dir=cache) as store:
        storage = f'[storage]\ndriver="vfs"\ngraphroot="{store}/graph"\nrunroot="{store}/run"\n'
        os.environ.update(BUILDAH_ISOLATION='chroot', CONTAINERS_STORAGE_CONF=write(store + '/conf', storage))
        base = must('buildah', 'from', 'scratch').strip()
        must('tar', '-xf', packages.tar_in(debian), '-C', must('buildah', 'mount', base).strip())
        must('buildah', 'commit', '--rm', '--disable-compression', base, 'localhost/debian')
        print(must(SOURCE + '/scripts/image', '--engine', 'buildah', '--packages', debs, '--base',
                   'localhost/debian'))
        built = must('buildah', 'from', '--pull-never', 'localhost/kvd').strip()
        must('cp', '-a', must('buildah', 'mount', built).strip(), cache + '/root')
        about = json.loads(must('buildah', 'inspect', '--type', 'image', 'localhost/kvd'))
        write(cache + '/config.json', json.dumps(about['OCIv1']['config']))


if __name__ == '__main__':
    main(*map(os.path.abspath, sys.argv[1:4]))
