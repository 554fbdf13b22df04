# Runs the slow checks of the suite itself, and the searches. docs/maintainers/nightly.md describes them.
# Some shards install dependencies that are not pinned. So this workflow has no secret, and no other takes anything from it.
name: Weekly
on:
  schedule: [{ cron: '47 5 * * 6' }]
  workflow_dispatch:
permissions: { contents: read }
jobs:
  part:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix: { part: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11] }
    steps:
      - uses: actions/checkout@v7
        # tools/lint asks the history which files are new.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/prerequisites
      # The log of a public repository is public. fuzz.yml runs the fuzzers.
      - run: exec .ci/nightly --weekly --skip 'fuzz-*' --part "$PART" --log target/night/log.txt
        env: { PART: "${{ matrix.part }}/${{ strategy.job-total }}" }
      - uses: ./.github/actions/keep
        if: failure()
        with: { name: "evidence-${{ matrix.part }}", folders: target/night fuzz/artifacts, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
