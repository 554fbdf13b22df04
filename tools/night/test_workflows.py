"""Tests that the workflows trust nothing of a stranger, and that their logs show no crash. It needs age."""

import io
import json
import os
import re
import subprocess
import tarfile
import tempfile
import unittest
import zipfile
from pathlib import Path

from .mocks import checkout, commands_in, program, step
from .suite import ROOT

WORKFLOWS = sorted(ROOT.glob(".github/workflows/*.yml"))
ACTIONS = [*ROOT.glob(".github/actions/*/action.yml"), ROOT / "action.yml"]
# GitHub's API, for the runs in runs.json. The artifact of run N is N.zip. With LAX, it ignores the filter by event.
GH = """
here, words = pathlib.Path(os.environ["HERE"]), sys.argv[1:]
assert "NIGHT_KEY" not in os.environ
query = dict(word.split("=")[1:] for word in words if word.startswith("--raw-field="))
path = next(word for word in words if word.startswith("repos/us/suite/actions/")).split("/")[4:]
if path[0] == "workflows":
    runs = [run for run in json.loads((here / "runs.json").read_text()) if run["event"] == query["event"] or os.environ["LAX"]]
    print(json.dumps({"workflow_runs": runs[::-1][: int(query["per_page"])]}))
elif path[0] == "runs":
    found = here.glob(path[1] + ".zip")
    print(json.dumps({"artifacts": [{"id": path[1], "name": "night", "expired": False, "size_in_bytes": one.stat().st_size} for one in found]}))
else:
    sys.stdout.buffer.write((here / (path[1] + ".zip")).read_bytes())
"""
CRASH = "length-of-minus-two"


class Restore(unittest.TestCase):
    def setUp(self):
        self.here = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root, self.runs = self.here / "checkout", []
        self.root.mkdir()
        program(self.here / "gh", GH)
        self.key = subprocess.check_output(["age-keygen"], text=True, stderr=subprocess.DEVNULL)
        self.recipient = re.search(r"age1\w+", self.key)[0]

    def ran(self, files, event="schedule", source="us/suite", branch="main"):
        """Adds the newest run. A file is a text, or the type and the target of a link. `files` may be the bytes of the archive."""
        number = len(self.runs) + 1
        run = {"id": number, "created_at": f"2027-01-{number:02}", "event": event, "head_branch": branch}
        self.runs.append(run | {"head_repository": {"full_name": source}})
        packed = io.BytesIO(files if isinstance(files, bytes) else b"")
        if isinstance(files, dict):
            with tarfile.open(fileobj=packed, mode="w:gz") as archive:
                for name, content in files.items():
                    entry = tarfile.TarInfo(name)
                    if isinstance(content, str):
                        entry.size, entry.mode = len(content), 0o755
                    else:
                        entry.type, entry.linkname = content
                    archive.addfile(entry, io.BytesIO(content.encode()) if entry.size else None)
        if files is not None:
            with zipfile.ZipFile(self.here / f"{number}.zip", "w") as artifact:
                artifact.writestr("kept.age", subprocess.check_output(["age", "--recipient", self.recipient], input=packed.getvalue()))

    def restored(self, folders="target/night", is_lax=False):
        """Runs the step of the action. Returns the files of the checkout."""
        (self.here / "runs.json").write_text(json.dumps(self.runs))
        variables = {"WORKFLOW": "nightly.yml", "NAME": "night", "FOLDERS": folders, "LIMIT": 1, "NIGHT_KEY": self.key}
        variables |= {"GITHUB_REPOSITORY": "us/suite", "GITHUB_REF_NAME": "main", "HERE": self.here, "LAX": "yes" * is_lax}
        command = commands_in(ROOT / ".github/actions/restore/action.yml")[-1].replace("tools/", f"'{ROOT}'/tools/")
        with step(f"cd checkout\n{command}", self.here, variables | {"PATH": f"{self.here}:{os.environ['PATH']}"}) as shell:
            self.assertEqual(shell.wait(120), 0, (self.here / "screen").read_text())
        files = [file for file in self.root.rglob("*") if file.is_symlink() or not file.is_dir()]
        self.assertEqual([file for file in files if file.is_symlink() or os.access(file, os.X_OK)], [])
        return {str(file.relative_to(self.root)): file.read_text() for file in files}

    def test_only_scheduled_and_manual_runs_of_this_repository_count(self):
        self.assertEqual(self.restored(), {})
        self.ran({"target/night/a": "scheduled"})
        self.ran({"target/night/a": "manual"}, event="workflow_dispatch")
        self.ran(None)
        self.ran({"target/night/a": "fork"}, source="them/suite")
        self.ran({"target/night/a": "branch"}, branch="other")
        for event in "pull_request", "pull_request_target", "workflow_run", "push":
            self.ran({"target/night/a": event}, event=event)
        self.assertEqual(self.restored(is_lax=True), {"target/night/a": "manual"})
        for _ in range(12):
            self.ran({"target/night/a": "flood"}, event="pull_request", source="them/suite")
        self.assertEqual(self.restored(), {"target/night/a": "manual"})

    def test_only_plain_files_of_the_expected_folders_are_unpacked(self):
        self.ran({"target/night/judge-c/a": "pinned", "target/night/latest-old/a": "old"})
        self.restored()
        outside = [".ci/nightly", "target/release/kafka-conform", "target/night/judge-c/a", "target/night/latest-file"]
        outside += ["target/night/latest-c/../nights.json", f"{self.root}/target/night/latest-c/absolute"]
        links = {"target/night/latest-c/up": (tarfile.SYMTYPE, "../../.."), "target/night/latest-c/b": (tarfile.LNKTYPE, ".ci/nightly")}
        self.ran(dict.fromkeys(outside, "forged") | links | {"target/night/latest-c/up/a": "new"})
        expected = {"target/night/judge-c/a": "pinned", "target/night/latest-c/up/a": "new"}
        self.assertEqual(self.restored("target/night/latest-*"), expected)

    def test_a_damaged_or_huge_archive_stops_nothing(self):
        self.ran({"target/night/a": "good"})
        self.ran(b"no archive")
        self.ran({"target/night/a": "0" * 2_000_000})
        self.ran({f"target/night/{number}": "" for number in range(300)})
        self.ran({"target/night/a": "file", "target/night/a/b": "below a file"})
        self.assertEqual(self.restored(), {"target/night/a": "good"})
        self.assertEqual((self.here / "screen").read_text().count("::warning::"), 4)


class Rules(unittest.TestCase):
    def test_no_command_has_an_expression_and_each_action_is_githubs_or_ours(self):
        for file in WORKFLOWS + ACTIONS:
            self.assertEqual(len(commands_in(file)), len(re.findall(r"^[ -]*run: ", file.read_text(), re.MULTILINE)), file)
            self.assertNotIn("${{", "".join(commands_in(file)), file)
            for action in re.findall(r"uses: (\S+)", file.read_text()):
                self.assertRegex(action, r"^(\./\.github/actions/|actions/(?!cache|download-artifact))", file)

    def test_a_job_that_runs_our_code_cannot_write(self):
        for file in WORKFLOWS:
            head, *jobs = re.split(r"^  \w+:\n(?=    )", file.read_text().replace("\njobs:\n", "\n  jobs:\n"), flags=re.MULTILINE)
            self.assertRegex(file.read_text(), r"\npermissions: \{( \w+: read,?)+ \}\n", file)
            self.assertNotRegex(head, "pull_request_target|workflow_run", file)
            for job in (job for job in jobs if "actions/checkout" in job):
                self.assertTrue("persist-credentials: false" in job and ": write" not in job, file)

    def test_no_secret_is_where_code_runs_that_is_not_pinned(self):
        self.assertEqual([file.name for file in WORKFLOWS if "secrets." in file.read_text()], ["fuzz.yml", "nightly.yml"])

    def test_each_nightly_has_a_private_log_and_gets_the_signals(self):
        commands = [command for file in WORKFLOWS for command in commands_in(file) if ".ci/nightly" in command]
        self.assertEqual(len(commands), 4)
        for command in commands:
            self.assertRegex(command, r"^exec \.ci/nightly .* --log \S+$")

    def test_the_first_step_of_switching_the_workflows_on_is_to_send_the_private_reports(self):
        steps = (ROOT / "docs/maintainers/nightly.md").read_text().split("To switch the workflows on:")[1]
        self.assertRegex(steps, r"^\s*1\. .*SECURITY\.md#send-the-private-reports")
        self.assertIn("cargo xtask known drafts", (ROOT / "SECURITY.md").read_text().split("# Send the private reports")[1])

    def test_a_release_waits_for_core_on_each_system(self):
        build, publish = (ROOT / ".github/workflows/release.yml").read_text().split("\n  publish:\n")
        for word in "macos", "-arm", "tools/core-of-each-role":
            self.assertIn(word, build)
        self.assertTrue("needs: build" in publish and "gh release" not in build)


class Logs(unittest.TestCase):
    def setUp(self):
        self.root = checkout(Path(self.enterContext(tempfile.TemporaryDirectory())))

    def screen_of(self, command, code, **variables):
        with step(command, self.root, variables) as shell:
            self.assertEqual(shell.wait(120), code, (self.root / "screen").read_text())
        return (self.root / "screen").read_text()

    def test_the_log_of_ci_has_nothing_that_a_fuzzer_or_a_peer_caused(self):
        tell = f"print('{CRASH}')\nprint('{CRASH}', file=sys.stderr)"
        for name in "prerequisites", "lint", "docs":
            program(self.root / "tools" / name, "")
        for name in "fuzz-smoke", "installs":
            program(self.root / "tools" / name, tell)
        program(self.root / "bin/python3", "")
        program(self.root / "bin/cargo", f"if {{'matrix', '--ignored'}} & set(sys.argv): exec({tell!r})")
        workflow = ROOT / ".github/workflows/ci.yml"
        log = re.search(r"PRIVATE_LOG: ([\w/.]+)", workflow.read_text())[1]
        path = f"{self.root}/bin:{os.environ['PATH']}"
        self.assertNotIn(CRASH, self.screen_of(*commands_in(workflow), 0, PATH=path, PRIVATE_LOG=log))
        self.assertIn(CRASH, (self.root / log).read_text())
        self.assertIn(CRASH, self.screen_of(".ci/run", 0, PATH=path, PRIVATE_LOG=""))

    def night(self, options):
        """Its one nightly shard prints what looks like the end of a night, and then a crash. So does `report merge`."""
        peers = json.dumps({"peer": "c@1", "role": "client", "ready": "go is missing"})
        program(self.root / "target/release/kafka-conform", f"print({peers!r}) if 'list' in sys.argv else print('{CRASH}')")
        (self.root / ".ci/shards.toml").write_text("""
            [[shard]]
            name = "interop-$PEER"
            peers = {}
            nightly = true
            run = "echo == shards; kafka-conform >&2; mkdir $OUT/interop; touch $OUT/interop/interop.jsonl"
            [[shard]]
            name = "fuzz-$EACH"
            each = ["a", "b"]
            run = "true"
        """)
        subprocess.run(["git", "init", "--quiet"], cwd=self.root, check=True)
        return self.screen_of(f".ci/nightly --no-build {options}", 1)

    def test_the_log_of_a_night_has_only_how_the_shards_ended(self):
        screen = self.night("--log log")
        self.assertTrue("passed   interop-c@1" in screen and "a part of the site is missing" in screen, screen)
        self.assertNotIn(CRASH, screen)
        self.assertEqual((self.root / "log").read_text().count(CRASH), 2)

    def test_the_public_log_names_a_missing_tool(self):
        self.assertIn("c cannot run: go is missing", self.night("--log log"))
        program(self.root / "tools/prerequisites", "sys.exit('cc is missing')")
        self.assertIn("cc is missing", self.screen_of(".ci/nightly --log log", 1))
        peers = json.dumps({"peer": "kafka-clients@1", "ready": "mvn is missing"})
        program(self.root / "target/release/kafka-conform", f"print({peers!r})")
        self.assertIn("mvn is missing", self.screen_of("tools/core-of-each-role", 1))

    def test_a_night_says_which_shards_it_left_out(self):
        self.assertRegex(self.night(""), r"Left out: 2 weekly shards .* 0 nightly .*--all")
        self.assertNotIn("Left out", screen := self.night("--all"))
        self.assertIn("The site leaves out the weekly shards, such as fuzz-a", screen)
