# It needs the runner ubuntu-24.04, because later ones have no conda.
name: Prerequisites
description: Installs each tool that tools/prerequisites checks, and prepares the machine for all bundled peers.
runs:
  using: composite
  steps:
    # Some back-tests need this release. The one that is installed last is the default.
    - uses: actions/setup-python@v7
      with: { python-version: "3.11" }
    - uses: ./.github/actions/toolchain
    - uses: actions/setup-go@v7
      with: { go-version: "1.27", cache: false }
    - uses: actions/setup-node@v7
      with: { node-version: 26, package-manager-cache: false }
    # Like Ubuntu's own compilers, these use the headers and libraries of the system.
    - run: |
        conda=$RUNNER_TEMP/conda bin=$RUNNER_TEMP/bin
        "$CONDA/bin/conda" create --yes --quiet --prefix "$conda" --override-channels --channel conda-forge \
            micromamba=2.9.0 gcc_impl_linux-64=16 gxx_impl_linux-64=16
        mkdir -p "$bin"
        ln -s "$conda/bin/micromamba" "$bin"
        system="--sysroot=/ -B/usr/lib/x86_64-linux-gnu -idirafter /usr/include/x86_64-linux-gnu -Wl,-rpath-link,/usr/lib/x86_64-linux-gnu"
        for name in cc gcc c++ g++; do
            printf '#!/bin/sh\nexec %s "$@"\n' "$conda/bin/x86_64-conda-linux-gnu-$name $system -Wl,-rpath,$conda/lib" >"$bin/$name"
            chmod +x "$bin/$name"
        done
        echo "$bin" >>"$GITHUB_PATH"
      shell: bash
    # Mokapi and SeaweedFS run in a private network, which Ubuntu allows only with this setting.
    - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      shell: bash
