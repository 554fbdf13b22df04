"""Adds sequences to vectors/oracle: those that run new code of Apache Kafka, and those that notice a mutant."""

import json
import re
import shutil
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import signals
from kit.manifests import ROOT
from kit.messages import slug_of
from setups.cluster import VERSION

from .broker import running
from .broker_trial import WARM_UP
from .bytecode import Bytecode
from .suite import Suite, read_verdicts
from .switch import Mutant, Switch

ORACLE = ROOT / "vectors/oracle"
SETTINGS = tomllib.loads(Path(__file__).with_name("settings.toml").read_text())["setting"]
# An answer that differs between these says nothing about another broker.
REFERENCES = [f"apache-kafka@{VERSION}", "apache-kafka@3.9.2", "apache-kafka-cluster"]
STEADY = {"pass", "unsupported", "not-run"}


@dataclass(frozen=True)
class Search:
    suite: Suite
    sequences: int
    seed: int
    work: Path

    def grow(self, bytecode: Bytecode, mutants: list[Mutant]) -> None:
        classes, found = self.work / "mutable-classes", self.work / "found"
        switch = Switch(self.work / "switch", len(bytecode.mutate(classes)))
        options = [f"--sequences={self.sequences}", f"--seed={self.seed}", f"--out={found}"]
        if mutants:
            self._hunt(mutants, switch, classes, options)
        else:
            self._harvest(switch, classes, options)
        self.adopt(found)

    def _harvest(self, switch: Switch, classes: Path, options: list[str]) -> None:
        with running([switch.jvm_option], classes) as broker:
            run = self.suite.certify(broker, self.suite.cases, self.work / "certify")
            if not run.verdicts:
                raise run.error("the suite judged nothing")
            # The broker plays both sides, so that an answer which varies by chance is not kept.
            self.suite.compare(broker, broker, [*options, f"--counters={switch.file}"])

    def _hunt(self, mutants: list[Mutant], switch: Switch, classes: Path, options: list[str]) -> None:
        with running([]) as healthy:
            self.suite.certify(healthy, [WARM_UP], self.work / "warm-up")
            for mutant in mutants:
                with running([switch.jvm_option, "-Dlog4j2.level=FATAL"], classes) as mutated:
                    self.suite.certify(mutated, [WARM_UP], self.work / "warm-up")
                    print(f"mutant {mutant}", flush=True)
                    with switch.on(mutant):
                        self.suite.compare(healthy, mutated, options)

    def adopt(self, found: Path) -> None:
        """Moves the cases that are steady on all references into the oracle. After a Ctrl-C, the next search does."""
        files = {id_of(file): file for file in map(add_needs, found.glob("broker/*.json"))}
        count = len(files)
        for peer in REFERENCES if files else []:
            report = self.work / "references" / peer
            command = [str(self.suite.binary.path), "matrix", f"--peer={peer}", f"--vectors={found}", f"--out={report}"]
            run = signals.run([*command, "--case=broker/*/*/sequence-*"], cwd=ROOT, check=False, capture_output=True, text=True)
            if not (verdicts := read_verdicts(report)):
                raise RuntimeError(f"no case ran on {peer}:\n{run.stderr[-2000:]}")
            files = {case: file for case, file in files.items() if verdicts.get(case) in STEADY}
        ORACLE.mkdir(exist_ok=True)
        for file in files.values():
            save(file)
        shutil.rmtree(found, ignore_errors=True)
        print(f"{len(files)} of {count} sequences are steady, and were added to {ORACLE}.")


def id_of(file: dict[str, Any]) -> str:
    [case] = file["cases"]
    return f"broker/{slug_of(file['api'])}/v{case['versions']}/{case['id']}"


def add_needs(path: Path) -> dict[str, Any]:
    """Lets a case state the settings that its answers depend on, and returns its file."""
    file: dict[str, Any] = json.loads(path.read_text())
    [case] = file["cases"]
    for setting in SETTINGS:
        if re.search(setting["steps"], "\n".join(map(json.dumps, case["steps"]))):
            case.setdefault("needs", {}).update(setting["needs"])
    path.write_text(json.dumps(file))
    return file


def save(file: dict[str, Any]) -> None:
    """Writes a case into the oracle, with one step in each line."""
    [case] = file["cases"]
    case["id"] = case["id"].replace("sequence-", "oracle-")
    case["requires"] = re.sub("as on .*", f"as on Apache Kafka {VERSION}.", case["requires"])
    steps = {key: [json.dumps(step) for step in case.pop(key)] for key in ["steps", "finally"]}
    lines = [f"  {json.dumps(key)}: {json.dumps(value)}" for key, value in case.items()]
    lines += [f'  "{key}": [' + ",".join(f"\n    {step}" for step in listed) + "]" for key, listed in steps.items()]
    name = id_of(file).removeprefix("broker/").replace("/", ".")
    (ORACLE / f"{name}.json").write_text(f'{{"api": "{file["api"]}", "cases": [{{\n' + ",\n".join(lines) + "\n}]}\n")
