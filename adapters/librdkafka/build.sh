#!/bin/sh
# Builds the adapter in the current folder, its proofs and those of librdkafka, with the librdkafka that a Python package in $1 bundles. $2 is its version.
set -e
library=$(find "$1/venv" -name 'librdkafka*.so.1' -o -name 'librdkafka*.dylib')
[ -f "$library" ] || { echo "the package in $1/venv has no single librdkafka" >&2; exit 1; }
mkdir -p "$1/lib"
case $library in
*.dylib)
    # A program finds the library by the name that it has inside. That of a wheel leads nowhere, and a new one needs a new signature.
    install_name_tool -id "$library" "$library"
    codesign --force --sign - "$library"
    ln -sf "$library" "$1/lib/librdkafka.dylib"
    ;;
*) ln -sf "$library" "$1/lib/librdkafka.so" ;;
esac
printf 'Name: rdkafka\nDescription: librdkafka\nVersion: %s\nLibs: -L%s/lib -lrdkafka\n' "$2" "$1" > "$1/lib/rdkafka.pc"
# The Rust adapters share the builds of their dependencies. The programs still go to $1.
export PKG_CONFIG_PATH="$1/lib" LIBRDKAFKA_FOLDER="${library%/*}" CARGO_BUILD_BUILD_DIR="${1%/*/*}/rust-builds"
cargo build --release --locked --bins --examples --target-dir "$1"
# The package has no header, but the crate with the declarations does.
crate=$(cargo metadata --locked --format-version 1 | "$1/venv/bin/python" -c '
import json, sys
print(*(one["manifest_path"] for one in json.load(sys.stdin)["packages"] if one["name"] == "rdkafka-sys"))')
exec cc -std=gnu23 -pthread -I"$(dirname "$crate")/librdkafka/src" "$(dirname "$0")/proof.c" -o "$1/proof" -L"$1/lib" -lrdkafka -Wl,-rpath,"$(dirname "$library")"
