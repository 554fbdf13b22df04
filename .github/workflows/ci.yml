# Every change passes the same script here and on your machine.
name: CI
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        # tools/lint asks the history which files are new.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/prerequisites
      # It restores no cache, because the releases in latest.yml could write one.
      - run: exec .ci/run
        # This log is public, so what may show a new crash goes to a file, and the property tests draw no new inputs.
        env: { PRIVATE_LOG: target/private/log.txt, PROPTEST_RNG_SEED: 1 }
      - uses: ./.github/actions/keep
        if: ${{ failure() && vars.NIGHT_RECIPIENT != '' }}
        with: { name: evidence, folders: target/private fuzz/artifacts, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: report
          # Only these files of a report withhold how to crash a peer.
          path: |
            target/conform-report/index.html
            target/conform-report/matrix.json
            target/conform-report/matrix.md
            target/conform-report/badge.json
            target/conform-report/evidence
