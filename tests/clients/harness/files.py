"""Helpers for real files: a directory tree to synchronise, large files, and byte-by-byte comparison."""

import contextlib
import filecmp
import hashlib
import os
import random
import shutil
import stat
from pathlib import Path

SOURCES = (Path("/usr/share"), Path("/usr/lib/python3"), Path("/usr/include"))
TREE_FILES = 5_000
TREE_BYTES_MAX = 96 * 1024 * 1024
FILE_BYTES_MAX = 4 * 1024 * 1024
BLOCK = 1024 * 1024
READ_ATTEMPTS = 20


def real_tree(target):
    """Copies at least 5,000 real files with their names. If the machine has fewer, generates the rest."""
    paths = sorted(collect(TREE_FILES, TREE_BYTES_MAX))
    for path in paths:
        copy = target / path.relative_to("/")
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)
    odd_names(target)
    made_up(target / "made-up", TREE_FILES - len(paths))
    return target


def collect(count, bytes_max):
    """Returns paths of real files, chosen from all SOURCES, up to a number of files and a number of bytes."""
    found = [path for source in SOURCES if source.is_dir() for path in regular_files(source)]
    random.Random(5).shuffle(found)
    chosen, total = [], 0
    for path in found:
        size = path.stat().st_size
        if size <= FILE_BYTES_MAX and total + size <= bytes_max:
            chosen.append(path)
            total += size
        if len(chosen) == count:
            break
    return chosen


def regular_files(root):
    """Yields the readable regular files below a directory. Skips paths that are not valid UTF-8."""
    for folder, _, names in os.walk(root):
        for name in names:
            path = Path(folder) / name
            try:
                str(path).encode()
            except UnicodeEncodeError:
                continue
            if path.is_file() and not path.is_symlink() and os.access(path, os.R_OK):
                yield path


def odd_names(target):
    """Writes files with names that clients and servers often handle wrongly."""
    folder = target / "odd names"
    folder.mkdir(parents=True)
    for name in (
        "with space",
        "plus+sign",
        "percent%2Fname",
        "émoji-😀",
        "empty",
        "#hash?question&amp",
        "tail.",
        "=eq",
    ):
        (folder / name).write_bytes(b"" if name == "empty" else name.encode())


def made_up(target, count):
    """Writes generated files of many sizes."""
    generator = random.Random(7)
    for number in range(max(0, count)):
        path = target / f"{number % 97:02d}" / f"file {number}.bin"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(generator.randbytes(generator.choice((0, 1, 100, 4096, 16385, 70_000))))


def files_of(root):
    """Returns {relative name: path} of every file below a directory."""
    return {str(path.relative_to(root)): path for path in root.rglob("*") if path.is_file()}


def read_live_files(root, names="*"):
    """Yields (path, bytes) for the files of a running server. Begins again if a file vanishes, because a compaction may
    have moved its bytes to a file that was already read."""
    for _ in range(READ_ATTEMPTS):
        with contextlib.suppress(FileNotFoundError):
            for path in Path(root).rglob(names):
                if stat.S_ISREG(path.lstat().st_mode):
                    yield path, path.read_bytes()
            return
    raise AssertionError(f"files below {root} vanished in each of {READ_ATTEMPTS} attempts to read them")


def assert_same_tree(expected, actual):
    """Fails unless both directories hold the same files with the same bytes."""
    left, right = files_of(expected), files_of(actual)
    missing, extra = sorted(left.keys() - right.keys()), sorted(right.keys() - left.keys())
    assert not missing and not extra, (
        f"missing {missing[:10]} ({len(missing)}), unexpected {extra[:10]} ({len(extra)})"
    )
    different = [name for name in left if not filecmp.cmp(left[name], right[name], shallow=False)]
    assert not different, f"{len(different)} files differ: {different[:10]}"


def random_file(path, size, seed=11):
    """Writes a file of random bytes and returns its SHA-256."""
    generator, digest = random.Random(seed), hashlib.sha256()
    with open(path, "wb") as file:
        for start in range(0, size, BLOCK):
            block = generator.randbytes(min(BLOCK, size - start))
            digest.update(block)
            file.write(block)
    return digest.hexdigest()


def file_sha256(path):
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def pattern(size, seed):
    """Returns random bytes that depend only on the seed."""
    return random.Random(seed).randbytes(size)


def change_times(folder):
    """Returns {path: ctime} for a folder and everything in it. A file gets a new ctime whenever its content, owner or
    mode changes."""
    return {path: path.stat().st_ctime_ns for path in [folder, *folder.rglob("*")]}
