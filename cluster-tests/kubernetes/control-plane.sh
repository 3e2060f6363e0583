#!/usr/bin/env bash
# control-plane.sh COMMAND...: starts Kubernetes' control plane, DNS and three machines, and then runs the command.
# .ci/kubernetes calls it as the first process of new network, mount and process namespaces.
#
#   10.200.0.1      the control plane, DNS and the command
#   10.200.0.1N     machine N, in zone-N
#   10.244.N.0/24   its pods
#   10.96.0.0/16    services
set -Eeuo pipefail
[ $$ = 1 ] || { echo "Run this script through .ci/kubernetes" >&2; exit 1; }
here=$(realpath "$(dirname "$0")")
cd "$KUBERNETES_STATE"
export KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/kubectl-cache
trap 'tail -n 10 "$KUBERNETES_STATE"/*.log >&2' ERR
retry() {
  for _ in $(seq 300); do "$@" > /dev/null 2>&1 && return; sleep 1; done
  "$@"
}

mount -t tmpfs tmpfs /run
ip link set lo up
ip link add machines type bridge
ip address add 10.200.0.1/24 dev machines
ip link set machines up

openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes \
  -addext subjectAltName=IP:10.200.0.1,IP:10.96.0.1 -keyout api.key -out api.crt 2> openssl.log
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" > tokens.csv
(umask 077 && cat > kubeconfig) <<CONFIG
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "https://10.200.0.1:6443", certificate-authority: $PWD/api.crt } }]
users: [{ name: admin, user: { token: "$token" } }]
contexts: [{ name: test, context: { cluster: test, user: admin } }]
current-context: test
CONFIG
cat > Corefile <<CONFIG
cluster.local {
  bind 10.200.0.1
  kubernetes {
    kubeconfig $KUBECONFIG test
  }
}
CONFIG

etcd --data-dir etcd --unsafe-no-fsync &> etcd.log &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.200.0.1 --cert-dir certificates \
  --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-issuer https://10.96.0.1 --service-account-key-file api.key \
  --service-account-signing-key-file api.key --service-cluster-ip-range 10.96.0.0/16 \
  --kubelet-preferred-address-types InternalIP &> api.log &
retry kubectl get --raw /readyz
kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt \
  --service-account-private-key-file api.key --flex-volume-plugin-dir "$PWD/plugins" &> controllers.log &
# A pod can stay pending although its claim was bound a moment later. By default, it is retried only after five minutes.
kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
  --pod-max-in-unschedulable-pods-duration 10s &> scheduler.log &
coredns -conf Corefile &> dns.log &

for number in 1 2 3; do
  ip netns add "machine-$number"
  ip link add "machine-$number" type veth peer name eth0 netns "machine-$number"
  ip link set "machine-$number" master machines up
  ip route add "10.244.$number.0/24" via "10.200.0.1$number"
  nsenter "--net=/run/netns/machine-$number" unshare --mount --pid --mount-proc --kill-child \
    "$here/machine.sh" "$number" &> "machine-$number.log" &
done
ip route add 10.96.0.0/16 via 10.200.0.11
retry kubectl wait --for condition=Ready --timeout 0 node/machine-{1,2,3}

trap - ERR
cd "$here/../.."
"$@"
