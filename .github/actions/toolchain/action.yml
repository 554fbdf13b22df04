# The workflows use only GitHub's own actions, because the owner of any other can move its tag.
name: Toolchain
description: Installs what builds the suite and tests it with Apache Kafka, on any system.
runs:
  using: composite
  steps:
    # CI denies warnings, and each release of clippy has new ones.
    - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
      shell: bash
    - uses: actions/setup-java@v6
      with: { distribution: temurin, java-version: 25 }
    # The runner's Maven may be older, but it can fetch ours.
    - run: |
        cd "$RUNNER_TEMP"
        mvn -B -q dependency:unpack "-Dartifact=org.apache.maven:apache-maven:$MAVEN:tar.gz:bin" "-DoutputDirectory=$PWD"
        echo "$PWD/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
      shell: bash
      env: { MAVEN: 3.10.3 }
    - uses: actions/setup-python@v7
      with: { python-version-file: .python-version }
