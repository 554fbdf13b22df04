#!/bin/sh
# Installs the packages of the folder $1 into $2, with the release $3 in place of the pinned one.
set -e
cp "$1/package.json" "$1/package-lock.json" "$2"
exec npm install --prefix "$2" --save-exact --ignore-scripts --no-audit --no-fund "$3"
