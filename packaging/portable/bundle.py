# SPDX-License-Identifier: Apache-2.0
"""Makes the portable tarball from the Debian packages, so that both hold the same programs.

usage: bundle.py DEBS OUT      (scripts/package --portable runs it)

The tarball and its checksum are left in OUT. It carries every shared library except glibc, found through a relative
DT_RPATH, which also covers the libraries of libraries. Each comes from this Debian, except those of FROM_CONDA,
which Debian builds for a newer glibc than GLIBC_MAX. Any file that still needs a newer one is an error.

libkvclient is the exception, because whatever it loads, the program gets too. It is linked again with its libraries
hidden inside it.
"""

import hashlib
import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

GLIBC_MAX = (2, 34)
GLIBC = re.compile(r'(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|util))\.so')
PACKAGES = 'kvd', 'kvctl', 'libkvclient1', 'libkvclient-dev'
FROM_CONDA = 'libstdcxx', 'libgcc', 'libevent=2.1', 'libexpat'
LOADED_LATER = 'libcurl.so.4'  # by kvctl, for S3
LINKED_STATICALLY = 'librocksdb-dev', 'libxxhash-dev', 'libssl-dev', 'libprotobuf-c-dev'
INSIDE_CLIENT = '-l:libssl.a', '-l:libcrypto.a', '-l:libprotobuf-c.a', '-l:libxxhash.a'
CLIENT_MAP = Path(__file__).resolve().parents[2] / 'client/libkvclient.map'
PKG_CONFIG_HEAD = 'prefix=${pcfiledir}/../..\nincludedir=${prefix}/include\nlibdir=${prefix}/lib\n'


def run(*words: str | Path) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def link_client(archive: Path, library: Path) -> None:
    """The library calls libevent only on a loop that the program gives it, and must use the program's copy then."""
    run('objcopy', '--wildcard', '--weaken-symbol=event_*', archive)
    run('cc', '-shared', '-s', '-o', library, '-Wl,-soname,libkvclient.so.1', f'-Wl,--version-script={CLIENT_MAP}',
        '-Wl,-z,defs,-z,nodelete,-z,relro,-z,now', '-Wl,--whole-archive', archive, '-Wl,--no-whole-archive',
        *INSIDE_CLIENT, '-lm')


def arrange_client(libdir: Path, lib: Path) -> None:
    """Moves libkvclient, and what finds it, from the packages' LIBDIR to LIB."""
    for path in [*libdir.glob('libkvclient.so*'), libdir / 'pkgconfig', libdir / 'cmake']:
        path.rename(lib / path.name)
    link_client(libdir / 'libkvclient.a', (lib / 'libkvclient.so').resolve())
    pc = lib / 'pkgconfig/kvclient.pc'
    fields = re.sub(r'(?m)^\w+\.private:.*\n', '', pc.read_text().split('\n\n', 1)[1])
    pc.write_text(PKG_CONFIG_HEAD + '\n' + fields.replace('-lkvclient', '-Wl,-rpath,${libdir} -lkvclient'))
    cmake = lib / 'cmake/kvclient/kvclient-config.cmake'
    cmake.write_text(cmake.read_text().replace(f'/lib/{libdir.name}/', '/lib/'))


def arrange(root: Path, tree: Path) -> None:
    """Moves the packages' files from ROOT to their places in TREE."""
    (tree / 'lib').mkdir(parents=True)
    moves = {'usr/bin': 'bin', 'usr/libexec/kvd/kvd-script': 'bin/kvd-script', 'usr/include': 'include',
             'usr/share': 'share', 'etc': 'etc', 'lib/systemd': 'lib/systemd',
             'usr/lib/sysusers.d': 'lib/sysusers.d'}
    for old, new in moves.items():
        (root / old).rename(tree / new)
    arrange_client(next(root.glob('usr/lib/*/pkgconfig')).parent, tree / 'lib')
    shutil.copy(Path(__file__).with_name('install'), tree)


def needed_by(files: list[Path]) -> dict[str, Path]:
    """All libraries that FILES load, except glibc's, by name."""
    found = re.findall(r'^\s*(\S+) => (\S+)', run('ldd', *files), re.MULTILINE)
    return {name: Path(path) for name, path in found if not GLIBC.match(name)}


def debian_package_of(library: Path) -> str:
    """dpkg knows a file by its path either with or without /usr."""
    return run('dpkg-query', '-S', '*' + str(library.resolve()).removeprefix('/usr')).split(':')[0]


def credit_debian(package: str, licenses: Path) -> str:
    (licenses / package).mkdir(exist_ok=True)
    shutil.copy(f'/usr/share/doc/{package}/copyright', licenses / package)
    form = '${Package} ${Version}\tDebian, source package ${source:Package} ${source:Version}\n'
    return run('dpkg-query', '-W', '-f', form, package).splitlines()[0]


def credit_conda(conda: Path, name: str, licenses: Path) -> str:
    records = [json.loads(path.read_text()) for path in conda.glob('conda-meta/*.json')]
    record = next(r for r in records if f'lib/{name}' in r['files'])
    source = Path(record['extracted_package_dir'])
    texts = [path for folder in ('info/licenses', 'share/licenses')
             for path in (source / folder).rglob('*') if path.is_file()]
    if not texts:
        sys.exit(f'the conda package {record["name"]} has no licence file in {source}')
    (licenses / record['name']).mkdir(exist_ok=True)
    for text in texts:
        shutil.copy(text, licenses / record['name'])
    return f'{record["name"]} {record["version"]}\tconda-forge, build {record["build"]}, {record["license"]}'


def add_libraries(tree: Path, own: list[Path], conda: Path) -> None:
    """Copies what OWN needs into lib/kvd, and lists it with its licences."""
    folder, licenses = tree / 'lib/kvd', tree / 'share/licenses'
    folder.mkdir()
    shutil.copytree('/usr/share/common-licenses', licenses / 'common-licenses')
    later = next(Path('/usr/lib').glob(f'*/{LOADED_LATER}'))
    lines = [f'(inside the programs)\t{credit_debian(package, licenses)}' for package in LINKED_STATICALLY]
    for name, path in sorted({**needed_by([*own, later]), LOADED_LATER: later}.items()):
        replacement = conda / 'lib' / name
        if replacement.exists():
            shutil.copy(replacement, folder / name)
            run('strip', '--strip-debug', folder / name)
            lines.append(f'{name}\t{credit_conda(conda, name, licenses)}')
        else:
            shutil.copy(path, folder / name)
            lines.append(f'{name}\t{credit_debian(debian_package_of(path), licenses)}')
    (licenses / 'BUNDLED.tsv').write_text('\n'.join(['file\tpackage\torigin', *lines, '']))


def check_glibc(file: Path) -> None:
    references = run('objdump', '-p', file).partition('Version References')[2]
    for version in re.findall(r' GLIBC_(\S+)', references):
        if not version[0].isdigit() or tuple(map(int, version.split('.'))) > GLIBC_MAX:
            sys.exit(f'{file.name} needs GLIBC_{version}, but the tarball must run with glibc '
                     f'{GLIBC_MAX[0]}.{GLIBC_MAX[1]}. Build it on Debian 12. If you do, add the library to '
                     'FROM_CONDA in packaging/portable/bundle.py')


def main(debs: Path, out: Path) -> None:
    files = [next(debs.glob(f'{package}_*.deb')) for package in PACKAGES]
    version = run('dpkg-deb', '-f', files[0], 'Version').strip().replace('~', '-')
    name = f'kvd-{version}-linux-{run("uname", "-m").strip()}'
    with tempfile.TemporaryDirectory(dir=out) as work:
        root, tree, conda = Path(work, 'root'), Path(work, name), Path(work, 'conda')
        run('micromamba', 'create', '-qy', '-p', conda, '--override-channels', '-c', 'conda-forge', '--no-deps',
            *FROM_CONDA)
        for file in files:
            run('dpkg-deb', '-x', file, root)
        arrange(root, tree)
        programs, client = sorted((tree / 'bin').iterdir()), (tree / 'lib/libkvclient.so').resolve()
        add_libraries(tree, programs, conda)
        for file in [*programs, client, *(tree / 'lib/kvd').iterdir()]:
            check_glibc(file)
        for file in programs:
            run('patchelf', '--force-rpath', '--set-rpath', '$ORIGIN/../lib/kvd', file)
        run('tar', '-czf', Path(work, 'new'), '--owner=0', '--group=0', '--sort=name', '-C', work, name)
        tarball = Path(work, 'new').replace(out / f'{name}.tar.gz')
    Path(f'{tarball}.sha256').write_text(f'{hashlib.sha256(tarball.read_bytes()).hexdigest()}  {tarball.name}\n')


if __name__ == '__main__':
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
