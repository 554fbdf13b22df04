"""Tests that a finder of releases prints the version that a build will have. Each registry is a folder."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

from .suite import ROOT

FINDERS = ROOT / "adapters/releases"
FRANZ_GO = "github.com/twmb/franz-go"


class Finders(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def found(self, *command):
        variables = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": self.folder, "GOPROXY": self.folder.as_uri(), "GOSUMDB": "off"}
        variables |= {"GOMODCACHE": self.folder / "cache", "GOFLAGS": "-modcacherw"}
        run = subprocess.run(command, cwd=self.folder, env=os.environ | variables, capture_output=True, text=True, check=False)
        return run.returncode, (run.stdout + run.stderr).strip()

    def wheel(self, version, library):
        with zipfile.ZipFile(self.folder / f"confluent_kafka-{version}-py3-none-any.whl", "w") as wheel:
            about = f"confluent_kafka-{version}.dist-info"
            wheel.writestr("confluent_kafka.py", f"def libversion(): return {library!r}, 0")
            wheel.writestr(f"{about}/METADATA", f"Metadata-Version: 2.1\nName: confluent-kafka\nVersion: {version}\n")
            wheel.writestr(f"{about}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr(f"{about}/RECORD", "")

    def test_a_release_of_the_package_alone_is_none_of_librdkafka(self):
        self.wheel("2.16.2", "2.16.0")
        self.wheel("2.17.0rc1", "2.17.0-RC1")
        find = sys.executable, FINDERS / "find.py", "librdkafka", "confluent-kafka"
        self.assertEqual(self.found(*find, "2.16.2"), (1, "confluent-kafka 2.16.2 holds librdkafka 2.16.0"))
        # pip takes this for 2.17.0rc1.
        self.assertEqual(self.found(*find, "2.17-RC1"), (0, "2.17.0rc1"))

    @unittest.skipUnless(shutil.which("go"), "Go is missing")
    def test_a_release_of_kadm_names_the_newer_client_that_it_needs(self):
        def publish(module, version, needs=""):
            folder = self.folder / module / "@v"
            folder.mkdir(parents=True, exist_ok=True)
            (folder / f"v{version}.info").write_text(json.dumps({"Version": f"v{version}"}))
            (folder / f"v{version}.mod").write_text(f"module {module}\n{needs}")

        pinned = re.search(rf"{FRANZ_GO} v(\S+)", (ROOT / "adapters/kadm/go.mod").read_text())[1]
        publish(FRANZ_GO, pinned)
        for version, client in ("1.1.0", "1.9.0"), ("1.2.0", "1.100.0"):
            publish(f"{FRANZ_GO}/pkg/kadm", version, f"require (\n\t{FRANZ_GO} v{client}\n\t{FRANZ_GO}/pkg/kmsg v1.200.0\n)\n")
        find = "sh", FINDERS / "kadm.sh", "find"
        self.assertEqual([self.found(*find, "1.1.0"), self.found(*find, "1.2.0")], [(0, "1.1.0"), (0, "1.2.0+1.100.0")])
