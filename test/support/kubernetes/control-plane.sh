# Starts the network, the control plane and two machines, and runs the command in its arguments.
# .ci/kubernetes makes this the first process of the cluster's namespaces.
set -euo pipefail
scripts=$(dirname "$0")
. "$scripts/confinement.sh"
checkout=$PWD
state=$KUBERNETES_WORK/state
export GATEWAY=10.244.0.1

confine "$state/control"
mount --bind "$state" "$state"
mount -o remount,bind,ro /
cd "$state"
hostname control
echo "nameserver $GATEWAY" >resolv.conf
mount --bind resolv.conf /etc/resolv.conf

# The network has no default route and no link to the outside. Without a fixed MAC address, that of
# the bridge would change as pods come and go.
ip link set lo up
ip link add cni0 address 02:00:00:00:00:01 type bridge
ip address add $GATEWAY/16 dev cni0
ip link set cni0 up
ip route add 10.96.0.0/16 dev cni0
sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1

openssl genrsa -out accounts.key 2048 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens
cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{ name: test, context: { cluster: test, user: admin } }]
users: [{ name: admin, user: { token: "$token" } }]
clusters:
  - name: test
    cluster: { server: "https://$GATEWAY:6443", certificate-authority: $state/certs/apiserver.crt }
END
cat >Corefile <<END
.:53 {
  bind $GATEWAY
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG
    ttl 30
  }
  cache 30
}
END
cat >proxy.yaml <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clusterCIDR: 10.244.0.0/16
hostnameOverride: machine-1
clientConnection: { kubeconfig: $KUBECONFIG }
oomScoreAdj: 0
# Other values would resize the host's table.
conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s }
END

await() {
  until "$@" &>/dev/null; do
    if ((SECONDS > 600)); then tail ./*.log && echo "the cluster has not started: $*" && exit 1; fi
    sleep 2
  done
}

# A test cuts a machine's power by creating its file ".off" and killing the process in ".pid".
power() {
  make_cgroup "machine-$1"
  while sleep 1; do
    [ ! -e "machine-$1.off" ] || continue
    (
      enter_cgroup "machine-$1"
      exec unshare --mount --pid --cgroup --uts --kill-child --mount-proc bash "$scripts/machine.sh" "$1"
    ) &
    echo $! >"machine-$1.pid"
    wait $! || true
  done
}

etcd --data-dir /run/etcd --unsafe-no-fsync --listen-peer-urls http://127.0.0.1:2380 \
  --{listen,advertise}-client-urls=http://127.0.0.1:2379 &>etcd.log &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --{advertise,bind}-address=$GATEWAY \
  --cert-dir certs --token-auth-file tokens --authorization-mode RBAC \
  --service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP \
  --service-account-issuer https://test.invalid --service-account-{,signing-}key-file=accounts.key \
  &>apiserver.log &
await kubectl get --raw /readyz
alone=(--kubeconfig kubeconfig --leader-elect=false --secure-port 0)
kube-controller-manager "${alone[@]}" --service-account-private-key-file accounts.key \
  --root-ca-file certs/apiserver.crt --flex-volume-plugin-dir /run/flex &>manager.log &
kube-scheduler "${alone[@]}" &>scheduler.log &
coredns -conf Corefile &>coredns.log &
for number in 1 2; do power $number &>"machine-$number.log" & done
await kubectl wait --for condition=Ready node/machine-{1,2}
kube-proxy --config proxy.yaml &>proxy.log &

cd "$checkout"
"$@"
