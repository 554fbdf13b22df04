# Judges the releases that are not pinned yet. Their code can write any cache and any artifact of its own run.
# So this workflow has no secret, no workflow restores a cache, and the site takes only the news about each release from here.
name: Latest releases
on:
  schedule: [{ cron: '17 0 * * *' }]
  workflow_dispatch:
permissions: { contents: read }
jobs:
  latest:
    runs-on: ubuntu-24.04
    timeout-minutes: 110
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/prerequisites
      # The log of a public repository is public.
      - run: exec .ci/nightly 'latest-*' --log target/night/log.txt
      - uses: ./.github/actions/keep
        if: always()
        with: { name: latest, folders: target/night, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
