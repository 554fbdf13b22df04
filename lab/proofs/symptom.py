"""Collects what an application prints, and names its symptom with the classes of a report."""

import asyncio
import contextlib
import os
import signal
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import NamedTuple

from case import Case

# The seconds after which a case calls it a stall.
PATIENCE = 15


class Symptom(NamedTuple):
    kind: str
    detail: str = ""
    # Whether it came after a stall.
    is_late: bool = False

    def shows(self, claimed: str) -> bool:
        if claimed == "stuck":
            return self.detail.startswith("no progress")
        return claimed == self.kind or claimed == "no-answer" and self.is_late


@dataclass
class Seen:
    lines: list[str] = field(default_factory=list)
    # Lines for the records that a consumer might skip.
    owed: list[str] = field(default_factory=list)
    longest_wait: float = 0
    is_stuck: bool = False
    # The exit status of an application that has ended by itself.
    status: int | None = None
    process: asyncio.subprocess.Process | None = None

    @contextlib.asynccontextmanager
    async def watching(self, command: list[str], settings: dict[str, str]) -> AsyncIterator[None]:
        # An application that spins must not slow down the broker and the relay.
        self.process = process = await asyncio.create_subprocess_exec(
            "nice", *command, env={"PATH": os.environ["PATH"], **settings},
            stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT,
        )

        async def read() -> None:
            while process.stdout and (line := await process.stdout.readline()):
                self.lines.append(line.decode(errors="replace").rstrip())
            self.status = await process.wait()

        reading = asyncio.create_task(read())
        try:
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await asyncio.gather(reading, process.wait())

    def pause(self, seconds: float) -> None:
        def tell(number: int) -> None:
            if self.process and self.process.returncode is None:
                self.process.send_signal(number)

        tell(signal.SIGSTOP)
        asyncio.get_running_loop().call_later(seconds, tell, signal.SIGCONT)

    def errors(self) -> list[str]:
        return [line for line in self.lines if line.startswith("error ")]

    def given_up(self, case: Case) -> str | None:
        """The first error that a retry would have spared the application."""
        may_fail, has_failed = case.expect == "abort" or case.awaits_abort, False
        counts = {"poll": case.is_quiet, "commit": case.api == "offset-commit" and case.expect != "rejoin"}
        for line in self.lines:
            if line == "round" and has_failed:
                may_fail = False
            elif line.startswith("error "):
                call, has_failed = line.split()[1], True
                if counts.get(call, call == "abort_transaction" or not may_fail):
                    return line
        return None

    def is_decided(self, case: Case) -> bool:
        if case.harm:
            return any(error.split()[1] in ("open", "begin", "abort_transaction") for error in self.errors())
        return bool(self.errors() if case.may_end else self.given_up(case))

    def ending(self) -> Symptom | None:
        """An application that has ended shows neither a stall nor a hidden error."""
        return None if self.status is None else Symptom("exit", "; ".join([f"status {self.status}", *self.lines[-1:]]))

    def symptom(self, case: Case) -> Symptom:
        errors, seconds = self.errors(), f"{self.longest_wait:.0f} s"
        is_slow = self.longest_wait > PATIENCE
        if case.may_end and errors:
            late = "error-hidden" if case.lasts_until_reported else "no-answer"
            return Symptom(late if is_slow else "works", f"after {seconds}: {errors[0]}")
        if case.expect == "report" or case.lasts_until_reported and self.is_stuck:
            return self.ending() or Symptom("error-hidden", f"no error in {seconds}")
        if error := self.given_up(case):
            return Symptom("too-strict", f"after {seconds}: {error}", is_slow)
        if self.is_stuck:
            return self.ending() or Symptom("no-answer", "; ".join([f"no progress in {seconds}", *errors[:1]]))
        if skipped := [line for line in self.owed if line not in self.lines]:
            return Symptom("wrong-value", f"it skips {len(skipped)} records of a partition without an error")
        return Symptom("no-answer", f"it goes on after {seconds}") if is_slow else Symptom("works")
