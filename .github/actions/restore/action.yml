name: Restore
description: Unpacks the newest artifact that the action Keep has made in a workflow. It does nothing if there is none.
inputs:
  workflow: { description: The file name of the workflow, required: true }
  name: { description: The name of the artifact, required: true }
  into: { description: The folder to unpack it into, default: . }
  key: { description: The secret key of age, required: true }
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        command -v age || { sudo apt-get update && sudo apt-get install --yes age; }
        runs=$(gh run list --workflow "$WORKFLOW" --branch "$GITHUB_REF_NAME" --status completed --limit 10 --json databaseId --jq '.[].databaseId')
        download=$(mktemp -d)
        for run in $runs; do
          gh run download "$run" --name "$NAME" --dir "$download" && break
        done
        [ -f "$download/kept.age" ] || exit 0
        mkdir -p "$INTO"
        age --decrypt --identity <(echo "$KEY") "$download/kept.age" | tar -xz -C "$INTO"
      env:
        WORKFLOW: ${{ inputs.workflow }}
        NAME: ${{ inputs.name }}
        INTO: ${{ inputs.into }}
        KEY: ${{ inputs.key }}
        GH_TOKEN: ${{ github.token }}
