# Every change passes the same script here and on your machine.
name: CI
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        # tools/lint asks the history which files are new.
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/toolchain
      # It restores no cache, because the releases in latest.yml could write one.
      - run: .ci/run
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: report
          # The rows and the peers' logs show how to crash them.
          path: |
            target/conform-report
            !target/conform-report/local
            !target/conform-report/results.jsonl
            !target/conform-report/junit.xml
