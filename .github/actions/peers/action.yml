name: Peers
description: Prepares a machine for all bundled peers.
runs:
  using: composite
  steps:
    - uses: ./.github/actions/toolchain
    # The workflows use only GitHub's own actions, because the owner of any other can move its tag.
    - run: |
        "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/conda" --override-channels --channel conda-forge micromamba=2.9.0
        sudo ln -sf "$RUNNER_TEMP/conda/bin/micromamba" /usr/local/bin/
      shell: bash
    # Mokapi and SeaweedFS run in a private network, which Ubuntu allows only with this setting.
    - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      shell: bash
