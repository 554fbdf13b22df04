"""Puts the results of the shards together in target/site. All of that folder may be published."""

import base64
import gzip
import json
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import replace
from datetime import date
from pathlib import Path

from . import memory, page, releases, runs, table
from .memory import Unreadable
from .shards import FOLDER, Shard, ending_of
from .suite import ROOT, succeeds

__all__ = ["Unreadable", "make"]

SITE = ROOT / "target/site"
NIGHTS = "nights.json"
# The files of a report that name no case of a severe fault, apart from its page and its evidence.
PUBLIC = ("matrix.json", "matrix.md", "badge.json")
# These name such cases, so they go to a folder beside the site.
PRIVATE = ("results.jsonl", "junit.xml")
# The most lines of news about one release. The history keeps them for good.
MOST_NEWS = 100


def make(shards: dict[str, Shard], night: date, folder: Path = FOLDER, site: Path = SITE) -> bool:
    """Returns whether each part that has results could be made."""
    # The results keep a copy of the history, in case the site is lost.
    nights = max(memory.load(site / NIGHTS), memory.load(folder / NIGHTS), key=len)
    nightly = [shard for shard in shards.values() if shard.is_nightly]
    endings = [ending_of(shard.name, folder) for shard in nightly]
    # A shard that was interrupted may have left half a report.
    ended = [shard for shard, ending in zip(nightly, endings) if ending.result != "missing"]
    pinned = {shard.name: run for shard in ended if not shard.is_latest and (run := own_run(shard, folder))}
    judged = [run for name, run in pinned.items() if name.startswith("judge-")]
    news = {shard.name: news_of(shard, judged, folder) for shard in ended if shard.is_latest}
    nights = memory.with_tonight(nights, memory.Tonight(night.isoformat(), commit(), endings, pinned, news))

    for part in ("matrix", "evidence", "interop", "protocol"):
        shutil.rmtree(site / part, ignore_errors=True)
    shutil.rmtree(private_of(site), ignore_errors=True)
    site.mkdir(parents=True, exist_ok=True)
    bundled = {shard.variables["NAME"] for shard in nightly}
    results = [run.report for run in pinned.values()] + accepted_bundles(ROOT / "submitted", bundled)
    interop = [folder / shard.name / "interop/interop.jsonl" for shard in ended if shard.name.startswith("interop-")]
    interop = [file for file in interop if file.is_file()]
    made, matrix = {}, None
    if results:
        dates = {pinned[one.name].peer: one.date for one in endings if one.name in pinned and one.name.startswith("judge-")}
        matrix = publish_matrix(results, interop, dates, site)
        made["protocol", "The protocol explorer"] = (site / "protocol/index.html").is_file()
    if interop:
        made["interop", "Clients against brokers"] = merges(interop, site / "interop")
    links = {f"{part}/index.html": title for (part, title), is_made in made.items() if is_made}
    folder.mkdir(parents=True, exist_ok=True)
    for place in site, folder:
        memory.save(place / NIGHTS, nights)
    news_page = page.render(nights, endings, ({"index.html": "The matrix"} if matrix else {}) | links)
    (site / page.NEWS).write_text(news_page)
    (site / "index.html").write_text(page.front(matrix, nights[-1], links) if matrix else news_page)
    print(f"site: {site / 'index.html'}")
    if matrix:
        print(f"{' and '.join(PRIVATE)} of all peers, not to be published: {private_of(site)}")
    if weekly := [name for name, shard in shards.items() if not shard.is_nightly and ending_of(name, folder).result != "missing"]:
        print(f"The site leaves out the weekly shards, such as {weekly[0]}. Their results are in {folder}")
    return all(made.values())


def private_of(site: Path) -> Path:
    return site.with_name(f"{site.name}-private")


def own_run(shard: Shard, folder: Path) -> runs.Run | None:
    """A shard counts only for its own peer. A release that is not pinned may write any file."""
    run = runs.read(folder / shard.name / ("latest" if shard.is_latest else "report"))
    is_own = run and (run.name == shard.variables["NAME"] if shard.is_latest else run.peer == shard.variables["PEER"])
    return run if is_own else None


def news_of(shard: Shard, judged: list[runs.Run], folder: Path) -> list[releases.News]:
    """No file of a release that is not pinned may stop the site, or fill it."""
    try:
        news = about_release(shard, judged, folder)[:MOST_NEWS]
    except Exception as error:  # noqa: BLE001
        return [releases.News("no run", shard.variables["NAME"], f"The files of its latest release are damaged ({type(error).__name__})")]
    return [replace(one, text=one.text[: 2 * releases.SHOWN], cause=one.cause and one.cause[: 2 * releases.SHOWN]) for one in news]


def about_release(shard: Shard, judged: list[runs.Run], folder: Path) -> list[releases.News]:
    notes, log = folder / shard.name / "notes.txt", folder / shard.name / "build.txt"
    lines = notes.read_text(errors="replace").splitlines() if notes.is_file() else []
    skipped = [releases.News("skipped", shard.variables["NAME"], releases.shortened(line)) for line in lines]
    if not (latest := own_run(shard, folder)):
        return skipped
    own = [run for run in judged if run.name == latest.name]
    newest = max(own, key=lambda run: runs.version_order(run.peer), default=None)
    # The report says only that the build failed.
    if not latest.has_started and log.is_file() and "error: building" in (said := log.read_text(errors="replace")):
        latest = replace(latest, trouble=said.rpartition("error: building")[0].rpartition("it wrote:")[2])
    return releases.compare(newest, latest) + releases.unknown_versions(latest.peer, folder / shard.name / "offered") + skipped


def publish_matrix(results: list[Path], interop: list[Path], dates: dict[str, str], site: Path) -> str | None:
    """Returns the page of the matrix, and puts the files beside it into the site."""
    with tempfile.TemporaryDirectory() as private:
        report = Path(private, "matrix")
        if not merges(results, report, *(f"--interop={file}" for file in interop)):
            return None
        succeeds("layout", "--all", "--out", site / "protocol", "--report", report)
        (site / "matrix").mkdir()
        (site / "matrix/index.html").write_text(page.MOVED)
        for name in PUBLIC:
            shutil.copy(report / name, site / "matrix")
        private_of(site).mkdir()
        for name in PRIVATE:
            shutil.move(report / name, private_of(site))
        with (site / "matrix/matrix.md").open("a") as markdown:
            markdown.write(table.render(json.loads((report / "matrix.json").read_text()), dates))
        matrix = (report / "index.html").read_text()
        # The files of all deviations would not fit into the 1 GB of GitHub Pages.
        for path in evidence_of(matrix):
            (site / "evidence").mkdir(exist_ok=True)
            shutil.copy(report / path, site / path)
        return matrix


def evidence_of(matrix: str) -> set[str]:
    """The files that the page links to, also from its packed parts."""
    parts = [gzip.decompress(base64.b64decode(one)).decode() for one in re.findall(r'data-packed="([^"]+)"', matrix)]
    return set(re.findall(r'href="(evidence/[^"/]+)"', "".join([matrix, *parts])))


def merges(files: list[Path], out: Path, *options: str) -> bool:
    """The exit code is also about the results, so the page decides."""
    succeeds("report", "merge", "--any-cases", "--out", out, *options, *files)
    if not (out / "index.html").is_file():
        print(f"error: {out.name} is missing from the site", file=sys.stderr)
    return (out / "index.html").is_file()


def accepted_bundles(folder: Path, bundled: set[str]) -> list[Path]:
    """A bundle that is refused stays off the page, and stops no other. `bundled` has the names that none may take."""
    accepted: dict[tuple[str, str], Path] = {}
    for bundle in sorted(folder.glob("*.zip")):
        with tempfile.TemporaryDirectory() as alone:
            is_valid = succeeds("report", "merge", "--out", alone, bundle)
            peers = json.loads(Path(alone, "matrix.json").read_text())["peers"] if is_valid else []
        if len(peers) != 1:
            print(f"warning: {bundle.name} is left out, because it is no valid bundle of one peer", file=sys.stderr)
        elif (key := (peers[0]["role"], peers[0]["peer"])) in accepted or key[1].partition("@")[0] in bundled:
            print(f"warning: {bundle.name} is left out, because the matrix already has its peer", file=sys.stderr)
        else:
            accepted[key] = bundle
    return list(accepted.values())


def commit() -> str:
    run = subprocess.run(["git", "rev-parse", "--short=10", "HEAD"], cwd=ROOT, check=False, capture_output=True, text=True)
    return run.stdout.strip() or "unknown"
