#!/bin/sh
# Makes the environment $1/venv with the requirements that follow, and with what they depend on today.
set -e
# lz4 and most releases of the peers have no build for Python 3.15.
python3.14 -m venv --clear "$1/venv"
python=$1/venv/bin/python
shift
exec "$python" -m pip install --quiet --disable-pip-version-check --no-input --only-binary :all: "$@"
