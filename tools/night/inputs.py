"""Finds what decides the result of a nightly shard: files of the checkout, and the latest release of its peer."""

import functools
import hashlib
import re
import subprocess
import tomllib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

import signals

from .runs import version_order
from .shards import Shard
from .suite import ROOT

# The code and data that run and judge the cases of all roles.
JUDGE = ("harness/src/", "harness/base/", "harness/brokers/", "harness/clients/", "codec/", "schemas/", "vectors/", "Cargo.lock")
# The site is made anew each night, so what only shows or groups results is no input. Proofs run weekly.
NOT_JUDGE = (
    "harness/src/interop/page.rs", "harness/src/tester/", "harness/src/explorer.rs", "harness/src/cmd/decode", "codec/tests/",
    "vectors/profiles/", "vectors/advice.toml", "vectors/ids.txt", "vectors/corrected.txt", "vectors/earlier/", "adapters/proof/",
)
OF_ROLE = {
    "codec": ("harness/src/codecs/", "vectors/codec/"),
    "broker": ("harness/brokers/src/", "vectors/broker/", "vectors/variations.txt"),
    "client": ("harness/clients/src/", "vectors/client/", "vectors/client-errors.toml"),
}
LOOKUP_SECONDS = 5 * 60
LOOKUPS_AT_ONCE = 4


@functools.cache
def digests() -> dict[str, bytes]:
    """The digest of each file that git does not ignore, by its path."""
    listed = subprocess.check_output(["git", "ls-files", "-coz", "--exclude-standard"], cwd=ROOT, text=True).split("\0")
    return {path: hashlib.sha256((ROOT / path).read_bytes()).digest() for path in sorted(listed) if (ROOT / path).is_file()}


def manifests_of(name: str) -> list[Path]:
    """A cluster has the manifest of its single node."""
    manifests = sorted(ROOT.glob("adapters/*/adapter.toml"))
    return [one for one in manifests if name in (one.parent.name, f"{one.parent.name}-cluster")]


def adapter_folders(name: str) -> tuple[str, ...]:
    """The peer's own, those that its manifest names, and those with shared code."""
    own = manifests_of(name)
    named = [folder for one in own for folder in re.findall(r"\{dir\}/\.\./([\w-]+)", one.read_text())]
    shared = [one.name for one in ROOT.glob("adapters/*") if not (one / "adapter.toml").exists()]
    return tuple(f"adapters/{folder}/" for folder in [*(one.parent.name for one in own), *named, *shared])


def digest_of(shard: Shard, files: dict[str, bytes]) -> str:
    of_others = tuple(path for role, paths in OF_ROLE.items() if role != shard.variables["ROLE"] for path in paths)
    tools = tuple(re.findall(r"tools/[\w-]+", " ".join(shard.steps)))
    wanted, unwanted = JUDGE + tools + adapter_folders(shard.variables["NAME"]), NOT_JUDGE + of_others
    digest = hashlib.sha256(repr((shard.steps, shard.variables.get("RELEASE"), shard.notes)).encode())
    for path, content in files.items():
        if path.startswith(wanted) and not path.startswith(unwanted) and not path.endswith(".md"):
            digest.update(path.encode() + content)
    return digest.hexdigest()


def with_release(shard: Shard, manifest: dict[str, Any], folder: Path) -> Shard:
    """Asks the package manager. The shard loses its steps if no release is newer than the pinned one."""
    command = [word.format(dir=folder, version="latest") for word in manifest["releases"]["find"]]
    try:
        said = signals.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=LOOKUP_SECONDS).stdout
        *notes, version = said.splitlines()
    except (OSError, ValueError, subprocess.SubprocessError):
        return replace(shard, steps=["false # the latest release cannot be looked up"])
    release = f"{shard.variables['NAME']}@{version}"
    is_newer = version_order(release) > max(version_order(f"@{pinned}") for pinned in manifest["versions"])
    return replace(shard, steps=shard.steps if is_newer else [], variables=shard.variables | {"RELEASE": release}, notes=notes)


def prepared(shard: Shard) -> Shard:
    if shard.is_latest:
        manifest = manifests_of(shard.variables["NAME"])[0]
        shard = with_release(shard, tomllib.loads(manifest.read_text()), manifest.parent)
    return replace(shard, inputs=digest_of(shard, digests())) if shard.is_nightly else shard


def all_prepared(shards: list[Shard]) -> list[Shard]:
    if any(shard.is_latest for shard in shards):
        print("Looking up the latest releases", flush=True)
    with ThreadPoolExecutor(LOOKUPS_AT_ONCE) as pool:
        return list(pool.map(prepared, shards))
