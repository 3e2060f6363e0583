#!/usr/bin/env bash
# machine.sh NUMBER: runs containerd, a kubelet and kube-proxy, in the namespaces that control-plane.sh has made for them.
set -euo pipefail
[ $$ = 1 ] || { echo "Run this script through .ci/kubernetes" >&2; exit 1; }
number=$1 name=machine-$1

# The machine sees a subtree of each cgroup hierarchy as the whole.
if [ $# = 1 ]; then
  while read -r parent; do
    for cgroup in "$parent" "$parent/$name"; do
      mkdir -p "$cgroup"
      for file in cpuset.cpus cpuset.mems; do [ ! -f "$cgroup/$file" ] || cat "$cgroup/../$file" > "$cgroup/$file"; done
    done
    # By default, all three machines together would get the CPU share of a single process.
    [ ! -f "$parent/cpu.shares" ] || echo 6144 > "$parent/cpu.shares"
    echo $$ > "$parent/$name/cgroup.procs"
  done < cgroups
  exec unshare --cgroup "$0" "$number" confined
fi
umount --recursive /sys/fs/cgroup
mount -t tmpfs tmpfs /sys/fs/cgroup
for controller in $(cut -d: -f2 /proc/self/cgroup); do
  mount --mkdir -t cgroup -o "${controller/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controller#name=}"
done

# The host's kernel settings must not change. They are read-only here, and the kubelet gets copies of those that it sets.
for directory in /proc/sys/{kernel,vm,fs} /sys/module; do mount --bind -o ro "$directory" "$directory"; done
mkdir -p "$name"/{lib,log,cni}
cd "$name"
for setting in /proc/sys/{kernel/panic,kernel/panic_on_oops,vm/overcommit_memory}; do
  cat "$setting" > "${setting##*/}"
  mount --bind "${setting##*/}" "$setting"
done
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /run
mount --make-rshared /

ip link set lo up
ip address add "10.200.0.1$number/24" dev eth0
ip link set eth0 up
ip route add default via 10.200.0.1
for other in 1 2 3; do [ "$other" = "$number" ] || ip route add "10.244.$other.0/24" via "10.200.0.1$other"; done

cat > cni/pods.conflist <<CONFIG
{
  "cniVersion": "1.0.0",
  "name": "pods",
  "plugins": [
    { "type": "ptp", "ipam": { "type": "host-local", "subnet": "10.244.$number.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }
  ]
}
CONFIG
cat > containerd.toml <<CONFIG
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/belvedere-kubernetes:sandbox"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
CONFIG
cat > kubelet.yaml <<CONFIG
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [10.200.0.1]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: $PWD/plugins
oomScoreAdj: 0
failSwapOn: false
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
CONFIG

containerd --config containerd.toml --log-level warn &
for image in ../*.tar; do ctr --connect-timeout 120s --namespace k8s.io images import "$image"; done
# The zeros leave the kernel's connection tracking as it is.
kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override "$name" --cluster-cidr 10.244.0.0/16 --oom-score-adj 0 \
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 &
kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --hostname-override "$name" --node-ip "10.200.0.1$number" \
  --node-labels "topology.kubernetes.io/zone=zone-$number" &
wait
