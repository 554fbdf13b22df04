"""Measures what `certify broker` or `certify client` reaches, and reports it."""

from collections.abc import Iterable
from pathlib import Path

from kit import launch

from .broker import running
from .bytecode import Bytecode
from .client import adapter_command
from .figures import MEASURES, Figures
from .suite import Suite, tally


def report_coverage(suite: Suite, bytecode: Bytecode, work: Path) -> None:
    unreached = work / "unreached.txt"
    unreached.unlink(missing_ok=True)
    if suite.role == "client":
        idle, certified = None, measure_client(suite, bytecode, work)
    else:
        idle, certified = measure_broker(suite, bytecode, work)
    unreached.write_text("".join(f"{line}\n" for line in certified.unreached()))
    print(f"{unreached} lists what never ran.\n")
    print_row("", MEASURES)
    for area, sources in bytecode.areas.items():
        print_row(area, certified.total(sources))
        for source in sources:
            print_row(f"  {source}", certified.total([source]))
    if idle:
        print_row("idle broker", idle.total(bytecode.sources))
    print_row("total", certified.total(bytecode.sources))


def measure_broker(suite: Suite, bytecode: Bytecode, work: Path) -> tuple[Figures, Figures]:
    """Returns the figures of a new broker before and after the cases."""
    before, after = work / "idle.exec", work / "certify.exec"
    with launch.reserved_ports(1) as (port,), running([bytecode.agent_option(port)]) as broker:
        bytecode.dump(port, before)
        run = suite.certify(broker, suite.cases, work / "certify")
        if not broker.is_alive():
            raise run.error("the broker died")
        if not run.verdicts:
            raise run.error("the suite judged nothing")
        bytecode.dump(port, after)
    print(f"certify: {tally(run.verdicts.values())}")
    return Figures(bytecode.coverage(before)), Figures(bytecode.coverage(after))


def measure_client(suite: Suite, bytecode: Bytecode, work: Path) -> Figures:
    classes, dump = work / "probed-classes", work / "certify.exec"
    adapter = adapter_command([bytecode.instrument(classes)], classes)
    run = suite.certify_client(adapter, suite.cases_of(suite.cases_by_api), work / "certify")
    if not run.verdicts:
        raise run.error("the suite judged nothing")
    bytecode.collect(classes, dump)
    print(f"certify: {tally(run.verdicts.values())}")
    return Figures(bytecode.coverage(dump))


def print_row(title: str, cells: Iterable[object]) -> None:
    print(f"{title:40}", *(f"{cell!s:>20}" for cell in cells))
