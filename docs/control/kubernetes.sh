#!/usr/bin/env bash
# For `--control`: breaks and heals the pods of a StatefulSet in the current namespace.
# The pod of node 2 must be called kafka-2. `kill` and `pause` need pkill in the image, and a broker that is not
# process 1 (shareProcessNamespace). `isolate` needs a network plugin that enforces NetworkPolicy, also on open connections, and no
# other policy that allows the pod's traffic.
set -euo pipefail
action=$1 pod=${POD_PREFIX:-kafka-}$2

# Healing a healthy node must succeed.
case $action in
# Deleting the pod would send SIGTERM first, and the broker would hand over its partitions. The container ends with the
# broker, which may end pkill too.
kill) kubectl exec "$pod" -- pkill -KILL -f kafka.Kafka || [ $? = 137 ] ;;
stop) kubectl exec "$pod" -- sh -c 'pkill -TERM -f "kafka[.]Kafka"; while pgrep -f "kafka[.]Kafka"; do sleep 1; done' || [ $? = 137 ] ;;
# Kubernetes starts the container again, and the suite waits until its replicas are in sync.
start) ;;
pause) kubectl exec "$pod" -- pkill -STOP -f kafka.Kafka ;;
resume) kubectl exec "$pod" -- pkill -CONT -f kafka.Kafka ;;
isolate)
    kubectl apply --filename - <<POLICY
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: isolate-$pod }
spec:
  podSelector: { matchLabels: { statefulset.kubernetes.io/pod-name: $pod } }
  policyTypes: [Ingress, Egress]
  ingress: [{ ports: [{ port: ${CLIENT_PORT:-9092} }] }]
POLICY
    ;;
rejoin) kubectl delete networkpolicy "isolate-$pod" --ignore-not-found ;;
*) echo "unknown action $action" >&2; exit 2 ;;
esac
