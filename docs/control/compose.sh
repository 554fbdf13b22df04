#!/usr/bin/env bash
# For `--control`: breaks and heals the nodes of a Docker Compose project in this folder.
# The service of node 2 must be called kafka-2. For `isolate`, the nodes must reach each other only on the network that
# the Compose file calls `replication`, and have another network for their clients. REPLICATION names another one.
set -euo pipefail
action=$1 service=${SERVICE_PREFIX:-kafka-}$2
container=$(docker compose ps --all --quiet "$service")
[ -n "$container" ] || { echo "there is no container of the service $service" >&2; exit 1; }
# Compose puts the project's name before that of a network, unless the file gives it a name of its own.
project=$(docker inspect --format '{{ index .Config.Labels "com.docker.compose.project" }}' "$container")
network=$(docker network ls --format '{{ .Name }}' --filter "label=com.docker.compose.project=$project" \
    --filter "label=com.docker.compose.network=${REPLICATION:-replication}")
network=${network:-${REPLICATION:-replication}}
is() { [ "$(docker inspect --format "$1" "$container")" = true ]; }
is_connected() { is "{{ if index .NetworkSettings.Networks \"$network\" }}true{{ end }}"; }

# Healing a healthy node must succeed.
case $action in
kill) docker kill "$container" ;;
stop) docker stop --timeout 60 "$container" ;;
start) docker start "$container" ;;
pause) docker pause "$container" ;;
resume) if is '{{ .State.Paused }}'; then docker unpause "$container"; fi ;;
isolate) docker network disconnect "$network" "$container" ;;
rejoin) is_connected || docker network connect --alias "$service" "$network" "$container" ;;
*) echo "unknown action $action" >&2; exit 2 ;;
esac
