# Runs the fuzz targets, each from the inputs that earlier runs found. A crash shows in no log and in no plain artifact.
# That rules out ClusterFuzzLite's actions, which publish each crash and take their corpus from any artifact with its name.
name: Fuzz
on:
  schedule: [{ cron: '41 3 * * *' }]
  workflow_dispatch:
permissions: { contents: read, actions: read }
concurrency: fuzz
jobs:
  batch:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        # tools/lint asks the history which files are new.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/prerequisites
      - uses: ./.github/actions/restore
        with: { workflow: fuzz.yml, name: corpus, folders: target/fuzz-corpus, key: "${{ secrets.NIGHT_KEY }}" }
        id: corpus
      - run: exec .ci/nightly 'fuzz-*' --log target/night/log.txt
        env: { FUZZ_SECONDS: 360 }
      - uses: ./.github/actions/keep
        if: ${{ !cancelled() && steps.corpus.outcome == 'success' }}
        with: { name: corpus, folders: target/fuzz-corpus, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
      - uses: ./.github/actions/keep
        if: failure()
        with: { name: evidence, folders: target/night fuzz/artifacts, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
