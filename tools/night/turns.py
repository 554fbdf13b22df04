"""Chooses the shards of a night: those whose result can have changed, and then those that have waited longest."""

from datetime import date

from .shards import Ending, Shard

# Unchanged shards take turns until the night has this much work.
NIGHT_SECONDS = 55 * 60


def of_night(shards: list[Shard], endings: dict[str, Ending], night: date) -> list[Shard]:
    """`endings` has the last result of each shard. A second call in the same night goes on where the first one stopped."""

    def is_due(shard: Shard) -> bool:
        return endings[shard.name].result != "passed" or endings[shard.name].inputs != shard.inputs

    def has_run(shard: Shard) -> bool:
        return endings[shard.name].date == night.isoformat()

    chosen = list(filter(is_due, shards))
    left = NIGHT_SECONDS - sum(endings[shard.name].seconds for shard in shards if is_due(shard) or has_run(shard))
    waiting = [shard for shard in shards if not is_due(shard) and not has_run(shard) and not shard.is_latest]
    for shard in sorted(waiting, key=lambda shard: endings[shard.name].date):
        if endings[shard.name].seconds <= left:
            chosen.append(shard)
            left -= endings[shard.name].seconds
    return chosen
