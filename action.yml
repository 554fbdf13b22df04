name: Kafka protocol conformance
description: Judges a Kafka codec, broker, client or application, with the bytes that prove it.
inputs:
  role:
    description: The role to judge (codec, client, broker or app)
    required: true
  target:
    description: The broker's HOST:PORT, or the command that starts the adapter or the application
    required: true
  profile:
    description: The profiles to certify, such as `core@2027.3` or `core@2027.3, transactions`. Without an edition, an upgrade may add tests. The step fails unless the peer is conformant to each, or `options` has --exit-by-baseline
    default: ''
  options:
    description: Options of `kafka-conform certify`, such as `--allow-writes` or `--baseline DIR`. They may have quotes and several lines
    default: ''
  password:
    description: The password, if the broker requires a login. Pass it as a secret
    default: ''
outputs:
  report:
    description: The folder of the report
    value: conform-report/action
runs:
  using: composite
  steps:
    # The runner signals only the shell of a cancelled step.
    - shell: bash
      run: 'exec "$GITHUB_ACTION_PATH/tools/action"'
      env:
        RELEASES: ${{ github.server_url }}/${{ github.action_repository }}/releases/download
        TAG: ${{ github.action_ref }}
        ROLE: ${{ inputs.role }}
        TARGET: ${{ inputs.target }}
        PROFILE: ${{ inputs.profile }}
        OPTIONS: ${{ inputs.options }}
        KAFKA_CONFORM_PASSWORD: ${{ inputs.password }}
    # The runner kills a cancelled step after ten seconds, and the next job may get a machine without the journal.
    - if: ${{ always() && inputs.role == 'broker' }}
      shell: bash
      run: 'exec "$GITHUB_ACTION_PATH/tools/action" --clean-up'
      env:
        TARGET: ${{ inputs.target }}
        OPTIONS: ${{ inputs.options }}
        KAFKA_CONFORM_PASSWORD: ${{ inputs.password }}
