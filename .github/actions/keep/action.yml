# Anybody can download the artifacts of a public repository, and results show how to crash a peer. So they are encrypted.
name: Keep
description: Uploads folders as one artifact that only the holder of the secret NIGHT_KEY can read.
inputs:
  name: { description: The name of the artifact, required: true }
  folders: { description: The folders to keep, required: true }
  recipient: { description: The public key of age that belongs to NIGHT_KEY, required: true }
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        if [ "$RUNNER_OS" = macOS ]; then brew install age; fi
        command -v age || { sudo apt-get update && sudo apt-get install --yes age; }
        read -r -a folders <<<"$FOLDERS"
        mkdir -p "${folders[@]}"
        tar -czf - "${folders[@]}" | age --recipient "$RECIPIENT" --output "$RUNNER_TEMP/kept.age"
      env: { FOLDERS: "${{ inputs.folders }}", RECIPIENT: "${{ inputs.recipient }}" }
    - uses: actions/upload-artifact@v7
      with: { name: "${{ inputs.name }}", path: "${{ runner.temp }}/kept.age", overwrite: true }
