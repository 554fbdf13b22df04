"""Chooses the shards of a night: those whose result can have changed, and then those that have waited longest."""

from collections.abc import Callable, Iterator
from datetime import date

from .shards import Ending, Shard

# All turns must end within this time. The build and the site need the rest of an hour.
NIGHT_MINUTES = 50
# The guess for a shard that has never run.
UNKNOWN_SECONDS = 10 * 60


def of_night(shards: list[Shard], endings: dict[str, Ending], night: date, seconds_left: Callable[[], float]) -> Iterator[Shard]:
    """`endings` has the last result of each shard. A second call in the same night goes on where the first one stopped."""

    def has_changed(shard: Shard) -> bool:
        return endings[shard.name].inputs != shard.inputs

    def is_due(shard: Shard) -> bool:
        result = endings[shard.name].result
        return result in ("failed", "stopped") or (result == "missing" or has_changed(shard)) and not shard.is_by_turns

    def seconds(shard: Shard) -> int:
        return UNKNOWN_SECONDS if endings[shard.name].result == "missing" else endings[shard.name].seconds

    # The night does not end with one long shard.
    yield from sorted(filter(is_due, shards), key=seconds, reverse=True)
    waiting = [shard for shard in shards if not is_due(shard) and not shard.is_latest and endings[shard.name].date != night.isoformat()]
    for shard in sorted(waiting, key=lambda shard: (not has_changed(shard), endings[shard.name].date)):
        if seconds(shard) <= seconds_left():
            yield shard
