# Judges the pinned peers that are due, and publishes the site. docs/maintainers/nightly.md describes it.
name: Nightly
on:
  schedule: [{ cron: '17 2 * * *' }]
  workflow_dispatch:
    inputs:
      new_history: { description: Start without earlier nights, type: boolean }
permissions: { contents: read }
concurrency: nightly
jobs:
  night:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    permissions: { contents: read, actions: read, pages: read }
    outputs: { has_site: "${{ steps.site.outcome == 'success' }}" }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/prerequisites
      - uses: ./.github/actions/restore
        with: { workflow: nightly.yml, name: night, folders: target/night, key: "${{ secrets.NIGHT_KEY }}" }
      # Code that is not pinned may have written this archive.
      - uses: ./.github/actions/restore
        with: { workflow: latest.yml, name: latest, folders: 'target/night/latest-*', limit: 2000, key: "${{ secrets.NIGHT_KEY }}" }
      - uses: actions/configure-pages@v6
        id: pages
      # The artifact and the published site each have the history.
      - run: |
          mkdir -p target/site
          curl --fail --silent --show-error --location --retry 5 --remove-on-error --output target/site/nights.json "$SITE/nights.json" ||
            [ -f target/night/nights.json ] || [ "$NEW_HISTORY" = true ]
        id: history
        env: { SITE: "${{ steps.pages.outputs.base_url }}", NEW_HISTORY: "${{ inputs.new_history }}" }
      - run: rustup target add wasm32-unknown-unknown
      # The log of a public repository is public. If time runs out, the next night goes on.
      - run: exec .ci/nightly --skip 'latest-*' --log target/night/log.txt
        timeout-minutes: 330
      - uses: ./.github/actions/keep
        if: ${{ !cancelled() && steps.history.outcome == 'success' }}
        with: { name: night, folders: target/night, recipient: "${{ vars.NIGHT_RECIPIENT }}" }
      # A red shard is news, but a site without the matrix must not replace the last one.
      - uses: actions/upload-pages-artifact@v5
        id: site
        if: ${{ !cancelled() && hashFiles('target/site/matrix/matrix.json') != '' }}
        with: { path: target/site }
  publish:
    needs: night
    if: ${{ !cancelled() && needs.night.outputs.has_site == 'true' }}
    runs-on: ubuntu-24.04
    permissions: { pages: write, id-token: write }
    environment: { name: github-pages, url: "${{ steps.deploy.outputs.page_url }}" }
    steps:
      - uses: actions/deploy-pages@v5
        id: deploy
