# CI denies warnings, and each release of clippy has new ones. So the workflows that check use one release of Rust.
name: Toolchain
description: Selects the pinned release of Rust, and the languages that the adapters need.
runs:
  using: composite
  steps:
    - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
      shell: bash
    - uses: actions/setup-go@v6
      with: { go-version-file: adapters/kadm/go.mod, cache: false }
    - uses: actions/setup-java@v5
      with: { distribution: temurin, java-version: 25 }
    - uses: actions/setup-node@v6
      with: { node-version: 26, package-manager-cache: false }
    # The last release is the default. Some back-tests need the first.
    - uses: actions/setup-python@v6
      with: { python-version: "3.11\n3.14" }
