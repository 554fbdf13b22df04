"""Fetches what an earlier run of a workflow has kept.

The key that encrypts is public, so an archive proves nothing about its author. The run that uploaded it does.
"""

import fnmatch
import gzip
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import IO, Any

# Only those who may write to the repository can cause these. A pull request can add any other trigger to a workflow.
EVENTS = ("schedule", "workflow_dispatch")
RUNS_TRIED = 10
# The one file of an artifact of the action Keep.
KEPT = "kept.age"
# What an entry of an archive costs at least, in bytes.
BLOCK = 4096
DEEPEST = 16


class Refused(Exception):
    """An archive that is damaged or too large. Its text has nothing from the archive."""


def restore(workflow: str, name: str, folders: PurePosixPath, key: str, limit: int, root: Path) -> str:
    """Replaces the `folders` below `root` by those of the newest artifact that is usable. Returns what it did."""
    repository, branch = os.environ["GITHUB_REPOSITORY"], os.environ["GITHUB_REF_NAME"]
    parent = root / folders.parent
    parent.mkdir(parents=True, exist_ok=True)
    for run, artifact in artifacts(repository, branch, workflow, name):
        with tempfile.TemporaryDirectory(dir=parent) as scratch:
            unpacked = Path(scratch, "unpacked")
            try:
                if artifact["size_in_bytes"] > limit:
                    raise Refused("it is too large")
                with Path(scratch, "artifact.zip").open("w+b") as download:
                    subprocess.run(["gh", "api", f"repos/{repository}/actions/artifacts/{artifact['id']}/zip"], stdout=download, check=True)
                    unpack(decrypted(download, key, limit, Path(scratch)), folders, limit, unpacked)
            except Refused as why:
                print(f"::warning::the artifact {name} of run {run} is left out, because {why}", flush=True)
                continue
            for old in list(parent.glob(folders.name)):
                shutil.rmtree(old)
            for new in unpacked.glob(str(folders)):
                new.rename(parent / new.name)
            return f"restored {folders} from run {run}"
    return f"no earlier run of {workflow} has a usable artifact {name}"


def artifacts(repository: str, branch: str, workflow: str, name: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Each with the id of its run, the newest first."""

    def is_ours(run: dict[str, Any]) -> bool:
        # A fork has a branch `main` too.
        source = (run["head_repository"] or {}).get("full_name")
        return run["event"] in EVENTS and source == repository and run["head_branch"] == branch

    # GitHub filters too, or else pull requests could push our runs off the list.
    path = f"repos/{repository}/actions/workflows/{workflow}/runs"
    lists = [asked(path, event=event, branch=branch, status="completed", per_page=RUNS_TRIED) for event in EVENTS]
    runs = {run["id"]: run["created_at"] for one in lists for run in one["workflow_runs"] if is_ours(run)}
    for run in sorted(runs, key=runs.__getitem__, reverse=True)[:RUNS_TRIED]:
        listed = asked(f"repos/{repository}/actions/runs/{run}/artifacts", name=name)["artifacts"]
        yield from ((run, one) for one in listed if one["name"] == name and not one["expired"])


def asked(path: str, **query: str | int) -> Any:
    fields = [f"--raw-field={key}={value}" for key, value in query.items()]
    return json.loads(subprocess.check_output(["gh", "api", "--method=GET", path, *fields]))


def decrypted(artifact: IO[bytes], key: str, limit: int, scratch: Path) -> Path:
    """Returns the tar file inside an artifact."""
    sealed, packed, plain = (scratch / name for name in (KEPT, "kept.tar.gz", "kept.tar"))
    try:
        with zipfile.ZipFile(artifact) as archive, archive.open(KEPT) as inner:
            copy(inner, sealed, limit)
        command: list[str | Path] = ["age", "--decrypt", "--identity", "-", "--output", packed, sealed]
        if subprocess.run(command, input=key, text=True, stderr=subprocess.DEVNULL, check=False).returncode != 0:
            raise Refused("the key does not decrypt it")
        sealed.unlink()
        with gzip.open(packed) as inner:
            copy(inner, plain, limit)
        packed.unlink()
    except Refused:
        raise
    # The readers of archives raise errors of a dozen types.
    except Exception as error:
        raise Refused(f"it is damaged ({type(error).__name__})") from error
    return plain


def copy(source: Any, to: Path, limit: int) -> None:
    with to.open("wb") as file:
        while piece := source.read(1 << 20):
            if file.tell() + len(piece) > limit:
                raise Refused("it is too large")
            file.write(piece)


def unpack(archive: Path, folders: PurePosixPath, limit: int, into: Path) -> None:
    """Takes only plain files that are inside `folders`, and none of their modes."""
    into.mkdir()
    try:
        with tarfile.open(archive, "r:") as entries:
            for entry in entries:
                limit -= max(entry.size, BLOCK)
                if limit < 0:
                    raise Refused("it is too large")
                if entry.isfile() and is_inside(PurePosixPath(entry.name), folders):
                    (into / entry.name).parent.mkdir(parents=True, exist_ok=True)
                    copy(entries.extractfile(entry), into / entry.name, entry.size)
    except Refused:
        raise
    except Exception as error:
        raise Refused(f"it is damaged ({type(error).__name__})") from error


def is_inside(file: PurePosixPath, folders: PurePosixPath) -> bool:
    depth = len(folders.parts)
    if ".." in file.parts or not depth < len(file.parts) <= DEEPEST:
        return False
    return file.parts[: depth - 1] == folders.parts[:-1] and fnmatch.fnmatchcase(file.parts[depth - 1], folders.name)
