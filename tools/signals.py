"""Lets a tool stop as the suite does: at the first signal, and only after the suite has cleaned up."""

import signal
import subprocess
import sys
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any

_running: set[subprocess.Popen[Any]] = set()
_stopped = threading.Event()


def handle(status: int | None = None) -> None:
    """From now on, the first signal raises SystemExit with `status`, by default 128 plus its number.

    Later ones change nothing: a CI runner sends SIGTERM soon after SIGINT, and that must not cut a cleanup short.
    """

    def stop(number: int, _: object) -> None:
        if not _stopped.is_set():
            _stopped.set()
            # Other threads see no exception.
            for process in list(_running):
                process.terminate()
            sys.exit(status or 128 + number)

    # A job in the background starts with SIGINT ignored. With SIGHUP, that is the wish of nohup.
    is_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    for number in [signal.SIGINT, signal.SIGTERM] + ([] if is_nohup else [signal.SIGHUP]):
        signal.signal(number, stop)


def run(
    command: Sequence[str | Path], *, check: bool, capture_output: bool = False, timeout: float | None = None, **options: Any
) -> subprocess.CompletedProcess[Any]:
    """Like `subprocess.run`, which kills its command at an exception. This sends SIGTERM, and waits."""
    if _stopped.is_set():
        sys.exit(130)
    if capture_output:
        options |= {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, **options) as process:
        try:
            _running.add(process)
            printed, said = process.communicate(timeout=timeout)
        except BaseException:
            # The suite counts signals that come together as one.
            process.terminate()
            process.communicate()
            raise
        finally:
            _running.discard(process)
    ended = subprocess.CompletedProcess(command, process.returncode, printed, said)
    if check:
        ended.check_returncode()
    return ended
