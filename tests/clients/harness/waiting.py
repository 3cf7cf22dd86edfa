"""Waits for events with a deadline, so that the suites need no sleeps of a fixed length."""

import time

# The deadline of every wait. It only keeps a broken test from hanging, so a busy machine must never reach it.
DEADLINE_SECONDS = 120
POLL_SECONDS = 0.05
POLL_SECONDS_MAX = 0.5  # long waits poll less often, because many checks start a process


class TooLate(AssertionError):
    """An event did not happen before its deadline."""


def wait_until(event, description, seconds=DEADLINE_SECONDS):
    """Calls `event` until it returns a true value, and returns that value. Fails after `seconds`, with an error that
    contains the description of the event. If `event` raises OSError, ValueError or KeyError, the wait goes on.

    Only a call that began after the deadline can fail the wait. So a slow call or a delayed test does no harm."""
    began = time.monotonic()
    end = began + seconds
    last_error = None
    while True:
        is_last_call = time.monotonic() > end
        try:
            value = event()
            last_error = None
        except (OSError, ValueError, KeyError) as error:
            value, last_error = None, error
        if value:
            return value
        if is_last_call:
            cause = f" (last error: {last_error!r})" if last_error else ""
            raise TooLate(f"not within {seconds} s: {description}{cause}")
        time.sleep(min(POLL_SECONDS_MAX, max(POLL_SECONDS, (time.monotonic() - began) / 10)))
