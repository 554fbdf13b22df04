# Builds release binaries when a version is tagged.
name: Release
on:
  push: { tags: ['v*'] }
permissions: { contents: write }
jobs:
  build:
    strategy:
      matrix:
        include:
          - { on: ubuntu-latest, target: x86_64-unknown-linux-musl }
          - { on: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
          - { on: macos-latest, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.on }}
    steps:
      - uses: actions/checkout@v7
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install --yes musl-tools
      - run: rustup target add "$TARGET" && tools/release "$TARGET"
        env: { TARGET: "${{ matrix.target }}" }
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes || true
        env: { GH_TOKEN: "${{ github.token }}" }
      - run: gh release upload "$GITHUB_REF_NAME" target/release-files/*
        env: { GH_TOKEN: "${{ github.token }}" }
