"""Shifts the wall clock for chosen processes. The machine's clock stays as it is, and so does its boot clock."""

import struct
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from .processes import run

LIBRARY = r"""
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static volatile int64_t *shift;

__attribute__((constructor)) static void map_shift(void) {
    int file = open(getenv("CLOCK_SHIFT_FILE"), O_RDONLY);
    shift = mmap(NULL, sizeof *shift, PROT_READ, MAP_SHARED, file, 0);
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME && shift) time->tv_sec += *shift;
    return result;
}
"""


class ShiftedClock:
    """The clock of boto3's signatures, and of every process that has `variables` in its environment."""

    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        library = directory / "shifted_clock.so"
        run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], input=LIBRARY.encode())
        self.file = directory / "clock_shift"
        self.file.write_bytes(bytes(8))
        self.shift = timedelta()
        self.variables = {"LD_PRELOAD": str(library), "CLOCK_SHIFT_FILE": str(self.file)}
        monkeypatch.setattr("botocore.auth.get_current_datetime", self.signing_time)
        monkeypatch.setattr("botocore.crt.auth.get_current_datetime", self.signing_time)

    def now(self) -> datetime:
        return datetime.now(UTC) + self.shift

    def signing_time(self, remove_tzinfo: bool = True) -> datetime:
        return self.now().replace(tzinfo=None) if remove_tzinfo else self.now()

    def set_ahead(self, **time: int) -> None:
        """Sets the clock ahead of the real time. The arguments are those of `timedelta`."""
        self.shift = timedelta(**time)
        with self.file.open("r+b") as file:
            file.write(struct.pack("q", int(self.shift.total_seconds())))
