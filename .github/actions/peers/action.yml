name: Peers
description: Prepares a machine for all bundled peers.
runs:
  using: composite
  steps:
    - uses: ./.github/actions/toolchain
    - uses: mamba-org/setup-micromamba@v3
      with: { init-shell: none }
    # Mokapi and SeaweedFS run in a private network, which Ubuntu allows only with this setting.
    - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      shell: bash
