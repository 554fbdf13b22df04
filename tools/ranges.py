"""Extends the ranges of versions that ended at the newest version of their API. `tools/definitions` calls it."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

# The key of a case, and not that of one of its replies.
VERSIONS = re.compile(r'^( {6}"versions": ")([^"]*)', re.MULTILINE)


class Growth(NamedTuple):
    """The newest version of an API before a release, and with it."""

    before: int
    after: int

    def extend(self, versions: str) -> str:
        bounds = versions.split("-")
        return f"{bounds[0]}-{self.after}" if bounds[-1] == str(self.before) else versions


def is_about_its_versions(api: str, case: dict[str, Any]) -> bool:
    """Whether the case names the versions that the broker offers, or has bytes that fit only its own."""
    broker = case.get("broker", {})
    # A step of a session may be a single word.
    steps = [step for step in case.get("steps", []) if isinstance(step, dict)]
    messages = [step.get("send") or {} for step in steps] + broker.get("replies", [])
    has_bytes = any("hex" in message or "frame" in message for message in messages)
    return has_bytes or "unadvertised" in case or api in broker.get("caps", {})


def extend_cases(file: Path, grown: dict[str, Growth]) -> Iterator[str]:
    """Rewrites a file of cases in its own layout. Yields the cases that a person has to extend."""
    text = file.read_text()
    content = json.loads(text)
    api, cases = content["api"], content["cases"]
    if api not in grown:
        return
    if [versions for _, versions in VERSIONS.findall(text)] != [case["versions"] for case in cases]:
        raise SystemExit(f'{file}: put "versions" of each case on a line of its own, after six spaces')
    ranges = []
    for case in cases:
        extended = grown[api].extend(case["versions"])
        if extended != case["versions"] and is_about_its_versions(api, case):
            yield f"{file.parent.name}/{api}/{case['id']}"
            extended = case["versions"]
        ranges.append(extended)
    file.write_text(VERSIONS.sub(lambda found: found[1] + ranges.pop(0), text))


def extend_alike(file: Path, grown: dict[str, Growth]) -> None:
    lines: list[str] = []
    api = ""
    for line in file.read_text().splitlines(keepends=True):
        key, _, value = line.partition(" = ")
        if key == "name" and lines[-1] == "[[api]]\n":
            api = json.loads(value)
        elif key == "alike" and api in grown:
            line = f"alike = {json.dumps([grown[api].extend(versions) for versions in json.loads(value)])}\n"
        lines.append(line)
    file.write_text("".join(lines))


def extend(root: Path, grown: dict[str, Growth]) -> list[str]:
    """Returns the cases that a person has to extend."""
    extend_alike(root / "vectors/apis.toml", grown)
    files = sorted(file for role in ("broker", "client") for file in (root / "vectors" / role).glob("*.json"))
    return [case for file in files for case in extend_cases(file, grown)]
