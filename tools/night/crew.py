"""Runs shards side by side. Much of a shard is waiting, so the next one starts when the cores have time to spare."""

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from datetime import date
from pathlib import Path

from . import shards
from .shards import Ending, Shard

# How long the load is measured. A broker under test is often idle for a moment.
LOOK_SECONDS = 6
# The share of the cores' time that counts as spare.
SPARE = 0.3


def ticks() -> tuple[int, int]:
    """How long the cores have been idle since the machine started, and their whole time."""
    user, nice, system, idle, waiting, *others = map(int, Path("/proc/stat").read_text().split()[1:9])
    return idle + waiting, user + nice + system + idle + waiting + sum(others)


def idle_share_during(pause: Callable[[], object]) -> float:
    idle_before, all_before = ticks()
    pause()
    idle, whole = ticks()
    return (idle - idle_before) / max(whole - all_before, 1)


def run(queue: Iterable[Shard], night: date, most: int, folder: Path = shards.FOLDER) -> list[Ending]:
    """Takes each shard from `queue` when it can start. If several may run at once, each writes to its own `log.txt`."""
    stop, started = threading.Event(), list[Future[Ending]]()

    def unfinished() -> list[Future[Ending]]:
        return [one for one in started if not one.done()]

    def look() -> None:
        wait(unfinished(), LOOK_SECONDS, FIRST_COMPLETED)

    def has_room() -> bool:
        has_spare_time = bool(unfinished()) and idle_share_during(look) >= SPARE
        return len(unfinished()) < (most if has_spare_time else 1)

    def places() -> Iterator[None]:
        while True:
            if has_room():
                yield

    def run_one(shard: Shard) -> Ending:
        print(f"{time.strftime('%H:%M:%S')}  started  {shard.name}", flush=True)
        ending = shards.run(shard, night, folder, stop=stop, has_log=most > 1)
        print(f"{time.strftime('%H:%M:%S')}  {ending.result:7}  {shard.name}", flush=True)
        return ending

    with ThreadPoolExecutor(most) as pool:
        try:
            for _, shard in zip(places(), queue):
                started.append(pool.submit(run_one, shard))
            return [one.result() for one in started]
        finally:
            stop.set()
