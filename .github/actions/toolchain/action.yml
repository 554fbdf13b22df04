# CI denies warnings, and each release of clippy has new ones. So the workflows that check use one release of Rust.
name: Toolchain
description: Selects the pinned release of Rust, and the Go that the adapters need.
runs:
  using: composite
  steps:
    - run: rustup toolchain install 1.95 --profile minimal --component clippy,rustfmt && rustup default 1.95
      shell: bash
    - uses: actions/setup-go@v6
      with: { go-version-file: adapters/kadm/go.mod, cache: false }
