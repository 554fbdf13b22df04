# Builds the binaries, and tests each on its own system. For a tag, it then publishes them. Start it by hand to try that first.
name: Release
on:
  push: { tags: ['v*'] }
  workflow_dispatch:
permissions: { contents: read }
jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { on: ubuntu-24.04, target: x86_64-unknown-linux-musl }
          - { on: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
          - { on: macos-26, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.on }}
    timeout-minutes: 90
    env: { TARGET: "${{ matrix.target }}" }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/toolchain
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install --yes musl-tools
      - run: rustup target add "$TARGET" && tools/release "$TARGET"
      # The archive leaves the machine before a peer runs on it.
      - uses: actions/upload-artifact@v7
        with: { name: "release-${{ matrix.target }}", path: target/release-files, if-no-files-found: error }
      - run: exec tools/core-of-each-role --suite "target/$TARGET/release/kafka-conform"
      - uses: ./.github/actions/keep
        if: ${{ failure() && vars.NIGHT_RECIPIENT != '' }}
        with: { name: "evidence-${{ matrix.target }}", folders: target/conform-core, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
  # Only this job may write, and it runs none of our code.
  publish:
    needs: build
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    permissions: { contents: write, actions: read }
    env: { GH_TOKEN: "${{ github.token }}", GH_REPO: "${{ github.repository }}" }
    steps:
      - run: gh run download "$GITHUB_RUN_ID" --pattern 'release-*'
      - run: gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
      - run: gh release upload "$GITHUB_REF_NAME" release-*/*
