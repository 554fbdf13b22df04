# Runs the slow checks of the suite itself, and the searches. docs/maintainers/weekly.md describes them.
name: Weekly
on:
  schedule: [{ cron: '47 5 * * 6' }]
  workflow_dispatch:
permissions: { contents: read, actions: read }
jobs:
  part:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix: { part: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11] }
    steps:
      - uses: actions/checkout@v7
        # The checks of the promises build earlier releases.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/peers
      # The fuzzers go on from the inputs of earlier weeks.
      - uses: ./.github/actions/restore
        with: { workflow: weekly.yml, name: "corpus-${{ matrix.part }}", key: "${{ secrets.NIGHT_KEY }}" }
      # The log of a public repository is public.
      - run: mkdir -p target/night && .ci/nightly --weekly --part "$PART" > target/night/log.txt 2>&1
        env: { PART: "${{ matrix.part }}/${{ strategy.job-total }}" }
      - if: always()
        run: sed -n '/^== shards/,$p' target/night/log.txt
      - uses: ./.github/actions/keep
        if: always()
        with: { name: "corpus-${{ matrix.part }}", folders: target/fuzz-corpus, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
      - uses: ./.github/actions/keep
        if: failure()
        with: { name: "evidence-${{ matrix.part }}", folders: target/night fuzz/artifacts, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
