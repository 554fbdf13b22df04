"""Tests that the workflows, tools/prerequisites, the manifests and the README agree on each tool and its version."""

import json
import re
import shlex
import shutil
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

from .mocks import program
from .suite import ROOT

PREREQUISITES = (ROOT / "tools/prerequisites").read_text()
# The tool's name, its oldest version, the text before that, and the command that prints it.
NEEDS = [shlex.split(line) for line in re.findall(r"^needs (.*)", PREREQUISITES, re.MULTILINE)]
VERSIONS = {name: version for name, version, *_ in NEEDS}
TOOLS = tomllib.loads((ROOT / "harness/base/src/peer/tools.toml").read_text())
MANIFESTS = [*ROOT.glob("adapters/*/adapter.toml"), *ROOT.glob("lab/backtest/*/adapter.toml")]
# How a workflow installs each tool. The last match counts.
INSTALLS = {
    "Rust": r"rustup default ([\d.]+)",
    "GCC": r"gcc_impl_linux-64=(\d+) gxx_impl_linux-64=\1",
    "Java": r"java-version: (\d+)",
    "Maven": r"MAVEN: ([\d.]+)",
    "Python": r"python-version: \"([\d.]+)",
    "Go": r"go-version: \"([\d.]+)",
    "Node.js": r"node-version: (\d+)",
    "micromamba": r"micromamba=([\d.]+)",
}


def tracked(name: str) -> list[Path]:
    listed = subprocess.check_output(["git", "ls-files", f":(glob)**/{name}", ":!harness/tests"], cwd=ROOT, text=True)
    return [ROOT / path for path in listed.splitlines()]


def with_actions(text: str) -> str:
    """Puts the text of each of our actions in place of its use."""
    text = re.sub(r"uses: \./(\S+)", lambda use: with_actions((ROOT / use[1] / "action.yml").read_text()), text)
    return text.replace("python-version-file: .python-version", f'python-version: "{(ROOT / ".python-version").read_text()}')


def jobs() -> list[tuple[str, str]]:
    """The workflow's name and the text of each job that runs our code."""
    found = [(file.name, job) for file in ROOT.glob(".github/workflows/*.yml") for job in re.split(r"\n  \w+:\n(?=    )", file.read_text())]
    return [(name, with_actions(job)) for name, job in found if "actions/checkout" in job]


class Workflows(unittest.TestCase):
    def test_each_job_installs_the_version_of_each_tool_before_it_runs_our_code(self):
        self.assertEqual(len(jobs()), 6)
        for workflow, job in jobs():
            before = re.split(r"run: .*(?:\.ci/|tools/release)", job)[0]
            for name in ("Rust", "Java", "Maven", "Python") if workflow == "release.yml" else VERSIONS:
                with self.subTest(workflow=workflow, tool=name):
                    installed = ["nothing", *re.findall(INSTALLS[name], before)][-1]
                    self.assertTrue(f"{installed}.".startswith(f"{VERSIONS[name]}."), installed)

    def test_each_runner_is_pinned_and_has_conda_if_its_job_calls_that(self):
        for workflow, job in jobs():
            self.assertNotRegex(job, r"on: \w+-latest", workflow)
            self.assertTrue("$CONDA" not in job or "runs-on: ubuntu-24.04\n" in job, workflow)

    def test_each_linter_is_pinned(self):
        lint = (ROOT / "tools/lint").read_text()
        started = re.findall(r"^ *check (?:actionlint|\"(?!javac|mypy)\w+: [^\"]*\") (\S+)", lint, re.MULTILINE)
        self.assertEqual(len(started), 5)
        for path in started:
            folder, _, name = path.strip('"').rpartition("/")
            self.assertTrue(folder.startswith(("$tools", "$programs")), path)
            self.assertRegex(lint, rf"\b{name}(==?|@)\d+\.\d+\.\d+")


class Messages(unittest.TestCase):
    def said(self, changed: dict[str, str | None]) -> str:
        """Runs tools/prerequisites where each tool has the project's version, apart from those that print something else."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        printed: dict[str, str | None] = {}
        for _, version, before, tool, *_ in NEEDS:
            printed[tool] = f"{printed.get(tool, '')}{before}{version}.1\n"
        for tool, text in (printed | changed).items():
            if text is not None:
                program(folder / tool, f"print({text!r})")
        (folder / "sort").symlink_to(shutil.which("sort"))
        command = [shutil.which("bash"), ROOT / "tools/prerequisites"]
        run = subprocess.run(command, env={"PATH": str(folder)}, capture_output=True, text=True, check=False)
        self.assertEqual(run.returncode, 1)
        return run.stderr

    def test_it_says_which_version_it_found_and_which_it_needs(self):
        old = {"cargo": "cargo 1.99.0", "cc": "13", "javac": "javac 17.0.15", "mvn": "Apache Maven 3.9.15\nJava version: 25", "go": None}
        self.assertEqual(
            self.said(old).splitlines(),
            [
                "`cargo --version` shows Rust 1.99.0, but the suite needs 1.100 or newer: install Rust 1.100",
                "`cc -dumpversion` shows GCC 13, but the suite needs 16 or newer: install GCC 16",
                "`javac -version` shows Java 17.0.15, but the suite needs 25 or newer: install Java 25",
                "`mvn -version` shows Maven 3.9.15, but the suite needs 3.10 or newer: install Maven 3.10",
                "go is missing: install Go 1.27",
            ],
        )


class Files(unittest.TestCase):
    def test_the_peers_and_the_docs_ask_for_the_same_versions(self):
        least = {(tool, before): version for _, version, before, tool, *_ in NEEDS}
        for tool in (tool for tools in TOOLS.values() for tool in tools if "at_least" in tool and tool.get("title") != "pip"):
            self.assertEqual(tool["at_least"], least[tool["tool"], tool["version_after"]], tool)
        for name in VERSIONS.keys() - {"micromamba"}:
            for page in ["CONTRIBUTING.md"] + ["README.md"] * (name not in ("Go", "Node.js")):
                self.assertIn(f"{name} {VERSIONS[name]}", (ROOT / page).read_text(), page)

    def test_each_package_requires_the_version_of_its_language(self):
        for file in tracked("Cargo.toml"):
            self.assertRegex(file.read_text(), rf'\nrust-version(\.workspace = true| = "{VERSIONS["Rust"]}")\n', file)
        for file in tracked("go.mod"):
            self.assertIn(f"\ngo {VERSIONS['Go']}.", file.read_text(), file)
        for file in tracked("package.json"):
            package = json.loads(file.read_text())
            self.assertEqual(package.get("engines"), {"node": f">={VERSIONS['Node.js']}"}, file)
            self.assertEqual([name for name in package["dependencies"] if re.fullmatch(r"node(-\w+-\w+)?", name)], [], file)

    def test_a_manifest_requires_each_tool_that_builds_or_starts_its_peer(self):
        programs = {tool["tool"] for tools in TOOLS.values() for tool in tools} - {"sh"}
        for file in MANIFESTS:
            manifest = tomllib.loads(file.read_text())
            commands = [*manifest.get("build", []), *manifest.get("prepare", []), manifest["run"]]
            words = [word.replace("{dir}", str(file.parent)) for command in commands for word in command]
            scripts = "".join(Path(word).read_text() for word in words if word.endswith(".sh"))
            started = {command[0] for command in commands} | set(re.findall(r"(?:^ *|exec |\$\()([\w.]+) ", scripts, re.MULTILINE))
            required = {tool["tool"] for name in manifest["requires"] for tool in TOOLS[name]}
            self.assertEqual((started & programs) - required, set(), file)
            self.assertTrue("gnu23" not in scripts or "c23" in manifest["requires"], file)
