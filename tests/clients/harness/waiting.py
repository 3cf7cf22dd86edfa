"""Waits for events with a deadline, so that the suites need no sleeps of a fixed length."""

import time

POLL_SECONDS = 0.05
POLL_SECONDS_MAX = 0.5  # long waits poll less often, because many checks start a process


class TooLate(AssertionError):
    """An event did not happen before its deadline."""


def wait_until(event, description, seconds):
    """Calls `event` until it returns a true value, and returns that value. Fails after `seconds`, with an error that
    contains the description of the event. If `event` raises OSError, ValueError or KeyError, the wait goes on."""
    began = time.monotonic()
    end = began + seconds
    last_error = None
    while True:
        try:
            value = event()
            last_error = None
        except (OSError, ValueError, KeyError) as error:
            value, last_error = None, error
        if value:
            return value
        if time.monotonic() > end:
            cause = f" (last error: {last_error!r})" if last_error else ""
            raise TooLate(f"not within {seconds} s: {description}{cause}")
        time.sleep(min(POLL_SECONDS_MAX, max(POLL_SECONDS, (time.monotonic() - began) / 10)))
