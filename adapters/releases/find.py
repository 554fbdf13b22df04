"""Asks a package manager for a published release, and prints its version.

Usage: find.py maven|pypi|npm|go|librdkafka PACKAGE VERSION|latest [PREFIX]
With a prefix, such as `2.`, `latest` is the newest release on PyPI that starts with it.
With the registry `librdkafka`, the version is that of the library inside the Python package. A named one must be that of both.
Each line before the last names a newer release that it has passed over.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator


def output(*command: str) -> str:
    run = subprocess.run(command, check=False, capture_output=True, text=True)
    if run.returncode != 0:
        reason = next((line for line in (run.stderr + run.stdout).splitlines() if "error" in line.lower()), run.stderr)
        without_colours = re.sub(r"\x1b\[[\d;]*m", "", reason)
        sys.exit(f"{command[0]} says: {' '.join(without_colours.split())}")
    return run.stdout.strip()


def maven(package: str, wanted: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        artifact = f"{package}:{'RELEASE' if wanted == 'latest' else wanted}:pom"
        output("mvn", "-B", "-q", "-U", "dependency:copy", f"-Dartifact={artifact}", f"-DoutputDirectory={folder}")
        return os.listdir(folder)[0][len(package.split(":")[1]) + 1 : -len(".pom")]


@contextlib.contextmanager
def own_python() -> Iterator[str]:
    """The system's Python may have no pip."""
    with tempfile.TemporaryDirectory() as folder:
        output(sys.executable, "-m", "venv", folder)
        yield f"{folder}/bin/python"


def pip(python: str, *words: str) -> str:
    return output(python, "-m", "pip", "--disable-pip-version-check", *words)


def pypi(package: str, wanted: str, prefix: str = "") -> str:
    def newest(*options: str) -> str:
        printed = pip(python, "index", "versions", *options, package)
        newest_first = printed.partition("Available versions:")[2].split("\n")[0].replace(",", " ").split()
        return next((one for one in newest_first if one.startswith(prefix)), "")

    with own_python() as python:
        if wanted != "latest":
            # The list of versions lacks release candidates and yanked releases.
            folder = os.path.join(os.path.dirname(python), "download")
            pip(python, "download", "--no-deps", "--only-binary", ":all:", "--dest", folder, f"{package}=={wanted}")
            # pip also takes 3.1 for 3.1.0. A wheel is named NAME-VERSION-TAGS.
            return os.listdir(folder)[0].split("-")[1]
        usable, published = newest(), newest("--ignore-requires-python")
    if usable != published:
        print(f"{package} {published} needs a newer Python")
    return usable


def librdkafka(package: str, wanted: str) -> str:
    """The package has releases of its own between those of the library."""
    version = pypi(package, wanted)
    with own_python() as python:
        pip(python, "install", "--no-deps", "--only-binary", ":all:", f"{package}=={version}")
        inside = output(python, "-c", "import confluent_kafka; print(confluent_kafka.libversion()[0])")
    # The build asks PyPI for this version, which spells 2.12.0-RC1 as 2.12.0rc1.
    inside = inside.replace("-", "").lower()
    if wanted != "latest" and inside != version:
        sys.exit(f"{package} {version} holds librdkafka {inside}")
    return inside


def npm(package: str, wanted: str) -> str:
    found = output("npm", "view", f"{package}@{wanted}", "version")
    return found if wanted in ("latest", found) else ""


def go(package: str, wanted: str) -> str:
    query = wanted if wanted == "latest" else f"v{wanted}"
    listing = ["go", "list", "-m", "-f", "{{.Version}}"]
    if wanted == "latest":
        # From version 2 on, each major version is another module.
        major = re.search(r"/v(\d+)$", package)
        successor = f"{package[: major.start()]}/v{int(major[1]) + 1}" if major else f"{package}/v2"
        found = subprocess.run([*listing, f"{successor}@latest"], check=False, capture_output=True, text=True)
        if found.returncode == 0:
            print(f"{successor} {found.stdout.strip()} is a new major version, which needs another adapter")
    return output(*listing, f"{package}@{query}")[1:]


if __name__ == "__main__":
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda caught, _: sys.exit(128 + caught))
    registry, name, version, *more = sys.argv[1:]
    others = {"maven": maven, "npm": npm, "go": go, "librdkafka": librdkafka}
    release = pypi(name, version, *more) if registry == "pypi" else others[registry](name, version)
    if not release:
        sys.exit(f"{name} has no release {version}")
    print(release)
