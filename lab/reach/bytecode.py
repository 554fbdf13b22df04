"""Builds and runs the programs in java/, which read and rewrite the classes of Apache Kafka."""

import shutil
import tomllib
from dataclasses import dataclass
from pathlib import Path

from .command import output_of

SOURCES = Path(__file__).with_name("sources.toml")
PROGRAMS = Path(__file__).with_name("java")


def areas_of(subject: str) -> dict[str, list[str]]:
    """Returns a table of sources.toml."""
    return tomllib.loads(SOURCES.read_text())[subject]


@dataclass(frozen=True)
class Bytecode:
    """The code to measure, and the folder in which the programs are built."""

    jars: Path
    areas: dict[str, list[str]]
    folder: Path

    @property
    def sources(self) -> list[str]:
        return [source for sources in self.areas.values() for source in sources]

    def build(self) -> None:
        stamp = self.folder / "stamp"
        programs, pom = sorted(PROGRAMS.glob("*.java")), PROGRAMS / "pom.xml"
        text = "".join(file.read_text() for file in [pom, *programs])
        if stamp.exists() and stamp.read_text() == text:
            return
        shutil.rmtree(self.folder, ignore_errors=True)
        output_of("mvn", "-B", "-q", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={self.folder}")
        output_of("javac", "-cp", self.folder / "*", "-d", self.folder, *programs)
        stamp.write_text(text)

    def agent_option(self, port: int) -> str:
        """Returns the option with which a JVM records its coverage, and serves it at this port."""
        agent = next(self.folder.glob("org.jacoco.agent-*.jar"))
        classes = "includes=kafka.*:org.apache.kafka.*,excludes=*.shaded.*:*.message.*:*.generated.*"
        return f"-javaagent:{agent}=output=tcpserver,address=127.0.0.1,port={port},{classes}"

    def dump(self, port: int, file: Path) -> None:
        self._run("Dump", str(port), file)

    def coverage(self, dump: Path) -> list[list[str]]:
        """Returns the rows that Coverage.java describes."""
        return self._run("Coverage", self.jars, ",".join(self.sources), dump)

    def mutate(self, classes: Path) -> dict[int, str]:
        """Fills a folder with classes that obey the switch. Returns the place of each condition, by its number."""
        rows = self._rewrite("Mutate", "Switch", classes)
        return {int(number): f"{source}:{line} {method}" for number, source, line, method in rows}

    def instrument(self, classes: Path) -> str:
        """Fills a folder with classes that record their coverage in it. Returns the option that their JVMs need."""
        self._rewrite("Instrument", "Probes", classes)
        return f"-Dreach.probes={classes / 'probes'}"

    def collect(self, classes: Path, dump: Path) -> None:
        """Saves what the classes of `instrument` have recorded."""
        self._run("Collect", classes, dump)

    def _rewrite(self, program: str, runtime: str, classes: Path) -> list[list[str]]:
        shutil.rmtree(classes, ignore_errors=True)
        rows = self._run(program, self.jars, ",".join(self.sources), classes)
        for name in [runtime, "SharedFile"]:
            shutil.copy(self.folder / f"{name}.class", classes)
        return rows

    def _run(self, *arguments: str | Path) -> list[list[str]]:
        output = output_of("java", "-XX:TieredStopAtLevel=1", "-cp", f"{self.folder}:{self.folder}/*", *arguments)
        return [line.split() for line in output.splitlines()]
