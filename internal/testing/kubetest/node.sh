#!/usr/bin/env bash
# Usage: node.sh DIR
#
# The first process of the cluster's namespaces. It starts the control plane and the node from the programs in DIR/bin,
# and waits until standard input is closed. When it exits, the kernel removes all processes, mounts and networks.
#
#   10.99.0.1      the node and its API server     10.96.0.0/24    Services
#   10.99.0.2      the user's machine              10.244.0.0/24   pods, to which the user has no route
#   10.99.0.53     DNS
set -euo pipefail
dir=$1
cd "$dir"
export PATH=$dir/bin:$PATH HOME=/run KUBECONFIG=$dir/admin.yaml
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY

# The kubelet and containerd write to fixed paths, and the kubelet changes settings of the whole kernel unless they
# already have its values. Both get private copies. None of this propagates, because unshare made all mounts private.
isolate() {
  local path setting
  while read -r path; do
    umount --lazy --no-mtab "$path" 2>/dev/null || true # do not keep the mounts of the machine's containers alive
  done < <(findmnt --list --noheadings --output TARGET | grep -E '^/(run|var/lib)/')
  for path in /run /var/lib /var/log; do mount --no-mtab -t tmpfs tmpfs $path; done
  mkdir -p kubelet /var/lib/kubelet
  mount --bind kubelet /var/lib/kubelet # emptyDir volumes belong on a disk
  for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
    kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
    path=$(mktemp /run/sysctl.XXXXXX)
    echo "${setting#*=}" >"$path"
    mount --bind "$path" "/proc/sys/${setting%=*}"
  done
  if [ -c /dev/fuse ]; then # with the mode that udev gives it on a usual node
    mknod --mode 666 /run/fuse c 10 229
    mount --bind /run/fuse /dev/fuse
  fi
  mount --make-rshared /
  hostname node
}

connect() {
  ip link set lo up
  ip address add 10.99.0.53/32 dev lo
  ip netns add user
  ip link add uplink type veth peer name eth0 netns user
  ip address add 10.99.0.1/24 dev uplink
  ip link set uplink up
  ip -netns user address add 10.99.0.2/24 dev eth0
  ip -netns user link set eth0 up
  ip -netns user link set lo up
  ip route add 10.96.0.0/24 dev uplink # kube-proxy rewrites a packet only if it has a route
}

# account NAME GROUP NETWORK adds an account, and writes the script DIR/NAME, which runs a command with that account.
account() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,$1,$1,$2" >>tokens.csv
  cat >"$1.yaml" <<EOF
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: $1}}]
clusters: [{name: test, cluster: {server: "https://10.99.0.1:6443", certificate-authority: $dir/tls/apiserver.crt}}]
users: [{name: $1, user: {token: $token}}]
EOF
  cat >"$1" <<EOF
#!/bin/sh
export KUBECONFIG='$dir/$1.yaml' KUBECACHEDIR='$dir/cache' PATH='$dir/bin':\$PATH
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
exec nsenter --net=/proc/$(cat pid)/$3 "\$@"
EOF
  chmod +x "$1"
}

configure() {
  mkdir -p cni tls
  openssl genrsa -out tls/accounts.key 2048
  cat >cni/pods.conflist <<EOF
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp",
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
EOF
  cat >containerd.toml <<EOF
version = 2
root = "$dir/containerd"
grpc.address = "$dir/containerd.sock"
plugins."io.containerd.internal.v1.opt".path = "/run/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "coup/pause:test"
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni"}
EOF
  cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$dir/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: /$(basename "$dir")
enforceNodeAllocatable: []
failSwapOn: false
volumePluginDir: /run/volume-plugins
clusterDNS: [10.99.0.53]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
# The disk is shared with the machine, and a removed image cannot be pulled again.
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
EOF
}

# There is no provisioner, so a claim takes the next of these volumes.
volumes() {
  local n
  for n in {1..100}; do
    mkdir -p "volumes/volume-$n"
    cat <<EOF
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$n}
spec:
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: {path: $dir/volumes/volume-$n}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}
EOF
  done
}

# start NAME PROGRAM ARGUMENT... starts a daemon.
start() { "${@:2}" >"logs/$1.log" 2>&1 </dev/null & }

# await COMMAND... repeats a command until it succeeds.
await() {
  local deadline=$((SECONDS + 300))
  until "$@" >logs/await.log 2>&1; do
    if [ $SECONDS -gt $deadline ] || read -r -t 0; then
      echo "gave up waiting for: $*"
      tail -n 5 logs/*
      exit 1
    fi
    sleep 1
  done
}

mkdir logs
isolate
connect
account admin system:masters ns/net
account user testers root/run/netns/user
configure

start containerd containerd --config containerd.toml
start etcd etcd --data-dir etcd --unsafe-no-fsync --log-level warn
start apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.99.0.1 --cert-dir tls \
  --service-cluster-ip-range 10.96.0.0/24 --token-auth-file tokens.csv --authorization-mode RBAC --allow-privileged \
  --service-account-issuer https://kubernetes.default.svc --service-account-key-file tls/accounts.key \
  --service-account-signing-key-file tls/accounts.key --kubelet-preferred-address-types InternalIP
await ctr --address containerd.sock --namespace k8s.io images import pause.tar
await kubectl get --raw /readyz
start controllers kube-controller-manager --kubeconfig admin.yaml --leader-elect=false \
  --service-account-private-key-file tls/accounts.key --root-ca-file tls/apiserver.crt \
  --flex-volume-plugin-dir /run/volume-plugins
start scheduler kube-scheduler --kubeconfig admin.yaml --leader-elect=false
start kubelet kubelet --kubeconfig admin.yaml --config kubelet.yaml --node-ip 10.99.0.1 --housekeeping-interval 1m
start proxy kube-proxy --kubeconfig admin.yaml --proxy-mode nftables --conntrack-max-per-core 0
start api kubectl proxy --port 8001
start dns kubetest dns 10.99.0.53:53 http://127.0.0.1:8001
volumes | kubectl create --validate=false --filename - >/dev/null
await kubectl wait --for condition=Ready node/node --timeout 10s
await kubectl get serviceaccount default
await nft list table ip kube-proxy
touch ready
read -r || true
