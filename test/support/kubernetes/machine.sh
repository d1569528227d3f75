# Runs the containerd and the kubelet of machine number $1, in namespaces within those of the cluster.
set -euo pipefail
. "$(dirname "$0")/confinement.sh"
: "${GATEWAY:?only control-plane.sh may start a machine}"
home=$KUBERNETES_WORK/state/machine-$1

confine "$home"
mount --make-rshared /
hostname "machine-$1"
mkdir -p "$home/cni"
cd "$home"

cat >cni/pods.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{ "type": "bridge", "bridge": "cni0", "ipam": {
  "type": "host-local",
  "ranges": [[{ "subnet": "10.244.0.0/16", "rangeStart": "10.244.$1.2", "rangeEnd": "10.244.$1.250", "gateway": "$GATEWAY" }]],
  "routes": [{ "dst": "10.96.0.0/16", "gw": "$GATEWAY" }]
} }] }
END
cat >containerd.toml <<END
version = 2
disabled_plugins = [$(printf '"io.containerd.%s",' internal.v1.opt snapshotter.v1.{aufs,btrfs,devmapper,zfs})]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example/pause:1"
# No pod may be safer from the OOM killer than the host's processes.
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = { bin_dir = "$KUBERNETES_WORK/debian/usr/lib/cni", conf_dir = "$home/cni" }
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $GATEWAY
port: 1025$1
healthzPort: 0
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
clusterDNS: [$GATEWAY]
clusterDomain: cluster.local
resolvConf: ""
protectKernelDefaults: true
oomScoreAdj: 0
makeIPTablesUtilChains: false
volumePluginDir: /run/flex
# The disk is the host's, so its fill level must remove neither images nor pods.
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 1Mi }
END

containerd --config containerd.toml &>>containerd.log &
until ctr version &>/dev/null; do sleep 1; done
[ -e imported ] || ctr --namespace k8s.io images import "$KUBERNETES_WORK/images.tar"
touch imported
kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "$GATEWAY"
