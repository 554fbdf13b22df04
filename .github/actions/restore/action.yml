name: Restore
description: Restores folders that the action Keep has uploaded in a scheduled or manual run of this repository, if there is one.
inputs:
  workflow: { description: The file name of the workflow, required: true }
  name: { description: The name of the artifact, required: true }
  folders: { description: The only folder to unpack. Its own name may be a glob, required: true }
  limit: { description: The most megabytes to unpack, default: '20000' }
  key: { description: The secret key of age, required: true }
runs:
  using: composite
  steps:
    - run: command -v age || { sudo apt-get update && sudo apt-get install --yes age; }
      shell: bash
    - run: exec tools/restore "$WORKFLOW" "$NAME" "$FOLDERS" --limit "$LIMIT"
      shell: bash
      env:
        WORKFLOW: ${{ inputs.workflow }}
        NAME: ${{ inputs.name }}
        FOLDERS: ${{ inputs.folders }}
        LIMIT: ${{ inputs.limit }}
        NIGHT_KEY: ${{ inputs.key }}
        GH_TOKEN: ${{ github.token }}
