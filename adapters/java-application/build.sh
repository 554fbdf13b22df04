#!/bin/sh
# Builds an application: build.sh FOLDER BUILD VERSION. The folder has a pom.xml, which only fetches jars, and the sources.
set -eu
rm -rf "$2/jars" "$2/classes"
mvn -B -q -f "$1/pom.xml" "-Dpeer.version=$3" dependency:copy-dependencies "-DoutputDirectory=$2/jars"
javac -Xlint:all,-path,-processing -Werror -cp "$2/jars/*" -d "$2/classes" "$1"/*.java "$(dirname "$0")/Stop.java"
[ ! -d "$1/META-INF" ] || cp -R "$1/META-INF" "$2/classes"
