"""Writes the news of the nightly site. Peers write some of its text, so all of it is escaped."""

import re
from collections.abc import Iterable
from html import escape
from typing import Any

from .memory import WINDOW, often_flaky
from .shards import BUDGET_SECONDS, Ending
from .suite import ROOT

# The verdict whose colour each word has.
LOOKS = {
    "new": "fail",
    "no build": "flaky",
    "no run": "flaky",
    "skipped": "flaky",
    "API versions": "flaky",
    "fixed": "pass",
    "release": "variant",
    "passed": "pass",
    "failed": "fail",
    "stopped": "fail",
}
STYLE = """
body { max-width: 70rem } table { width: 100% } td:last-child { overflow-wrap: anywhere } td:first-child { width: 1% }
td:nth-child(2) { width: 28% } details { padding: .3rem .6rem }
"""
TRADEMARK = (
    "Apache Kafka is a trademark of the Apache Software Foundation; this is an independent conformance report, "
    "not a certificate of the ASF."
)
NEWS = "news.html"
# Earlier news links to the matrix in this folder.
MOVED = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Kafka protocol conformance</title>
<script>location.replace("../index.html" + location.search + location.hash)</script><a href="../index.html">The matrix</a></html>
"""


def front(matrix: str, tonight: dict[str, Any], links: dict[str, str]) -> str:
    """The page of the matrix, with links to the other parts of the site."""
    links = {NEWS: f"News of {tonight['date']}: {changes(tonight)}"} | links
    # One peer's incomplete run is no headline for all. Its own line says why it is incomplete.
    matrix = re.sub(r'<p class="notice"><strong>Result:</strong>.*?</p>', "", matrix, count=1)
    return matrix.replace("</nav>", f"<br>{anchors(links)}</nav>", 1)


def anchors(links: dict[str, str]) -> str:
    return "".join(f'<a href="{escape(path)}">{escape(title)}</a>' for path, title in links.items())


def changes(night: dict[str, Any]) -> str:
    return f"{len(night['news'])} change{'' if len(night['news']) == 1 else 's'}"


def render(nights: list[dict[str, Any]], endings: list[Ending], links: dict[str, str]) -> str:
    """`links` has the title of each other part of the site, by its path."""
    tonight, earlier = nights[-1], nights[-2::-1]
    style = "".join((ROOT / "harness/report/templates" / name).read_text() for name in ("colours.css", "report.css")) + STYLE
    since = f"What changed since {earlier[0]['date']}" if earlier else "What the first night found"
    releases = [one for facts in tonight["state"]["releases"].values() for one in facts]
    flaky = [[str(len(dates)), escape(peer), escape(case)] for peer, case, dates in often_flaky(nights)]
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>Kafka protocol conformance: {escape(tonight["date"])}</title><style>{style}</style>
<h1>Kafka protocol conformance: the night of {escape(tonight["date"])}</h1>
<p class="soft">Commit {escape(tonight["commit"])}. {tally(tonight)}.</p>
<nav>{anchors(links)}</nav>
<h2>{escape(since)}</h2>
{news_table(tonight["news"]) or "<p>Nothing.</p>"}
<h2>Releases that are not pinned yet</h2>
<p class="soft">Each latest release is compared with the last run of the pinned one.
A finding that needs a race can look new or fixed by chance.</p>
{news_table(releases) or "<p>None is known.</p>"}
<h2>Flaky on several of the last {WINDOW} nights</h2>
{table(["nights", "peer", "check"], flaky) or "<p>No check.</p>"}
<h2>Shards</h2>
{shard_tables(endings)}
<h2>Earlier nights</h2>
{"".join(map(earlier_night, earlier[:WINDOW])) or "<p>None.</p>"}
<p class="soft"><a href="nights.json">nights.json</a> has every night. {TRADEMARK}</p>
</html>
"""


def table(heads: list[str], rows: Iterable[list[str]]) -> str:
    """The cells are HTML. A table without rows is empty."""
    body = "".join(f"<tr>{''.join(f'<td>{cell}</td>' for cell in row)}</tr>\n" for row in rows)
    return body and f"<table><tr>{''.join(f'<th>{head}</th>' for head in heads)}</tr>\n{body}</table>"


def label(word: str) -> str:
    return f'<span class="v {LOOKS.get(word, "not-run")}">{escape(word)}</span>'


def news_table(news: list[dict[str, str]]) -> str:
    return table(["", "where", "what"], ([label(one["kind"]), escape(one["subject"]), news_text(one)] for one in news))


def news_text(one: dict[str, str]) -> str:
    link = one.get("link")
    return escape(one["text"]) + (f' <a href="{escape(link)}">evidence</a>' if link else "")


def tally(night: dict[str, Any]) -> str:
    words = {"missing": "without a result"}
    return escape("Shards of the night: " + (", ".join(f"{count} {words.get(result, result)}" for result, count in night["shards"].items()) or "none"))


def shard_tables(endings: list[Ending]) -> str:
    def rows(some: list[Ending]) -> str:
        return table(["", "shard", "time"], ([label(one.result), escape(one.name), remark(one)] for one in some))

    text = rows([one for one in endings if one.result not in ("passed", "missing")])
    for result, title in (("missing", "without a result"), ("passed", "passed")):
        if some := [one for one in endings if one.result == result]:
            text += f"<details><summary>{len(some)} {title}</summary>{rows(some)}</details>"
    return text


def remark(ending: Ending) -> str:
    if ending.result == "missing":
        return ""
    time = f"{ending.seconds // 60} min {ending.seconds % 60} s" + (f" on {escape(ending.date)}" if ending.date else "")
    time += ", which is over its budget" if ending.seconds > BUDGET_SECONDS else ""
    return time + (f", at <code>{escape(ending.step)}</code>" if ending.step else "")


def earlier_night(night: dict[str, Any]) -> str:
    summary = f"{escape(night['date'])}: {changes(night)}. {tally(night)}"
    return f"<details><summary>{summary}</summary>{news_table(night['news'])}</details>\n"
