# Kubernetes with one node. See `bed.rs` for how it is started.
. "${0%/*}/engine.sh"

# The kubelet would change these settings of the machine.
expected() { echo "$2" >"setting-${1##*/}" && mount --bind "setting-${1##*/}" "/proc/sys/$1"; }
expected vm/overcommit_memory 1
expected vm/panic_on_oom 0
expected kernel/panic 10
expected kernel/panic_on_oops 1
expected kernel/keys/root_maxkeys 1000000
expected kernel/keys/root_maxbytes 25000000

mkdir networks
jq -n '{cniVersion: "0.4.0", name: "bed", type: "ptp", ipam: {type: "host-local", subnet: "10.99.1.0/24"}}' >networks/bed.conf
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
disable_apparmor = true
disable_cgroup = true
restrict_oom_score_adj = true
sandbox_image = "localhost/partita:bed"
cni = { bin_dir = "${CNI_PATH:-/usr/lib/cni}", conf_dir = "$bed/networks" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.BinaryName = "$bed/runc-without-cgroups"
END
containerd --config containerd.toml &
etcd --data-dir etcd &

token=$(openssl rand -hex 16)
echo "$token,tester,tester,system:masters" >users.csv
openssl genrsa -out accounts.key
kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates --token-auth-file users.csv \
    --service-account-issuer bed --service-account-key-file accounts.key --service-account-signing-key-file accounts.key &
mkdir .kube
cat >.kube/config <<END
apiVersion: v1
kind: Config
current-context: bed
contexts: [{name: bed, context: {cluster: bed, user: tester}}]
users: [{name: tester, user: {token: "$token"}}]
clusters: [{name: bed, cluster: {server: "https://$node:6443", certificate-authority: "$bed/certificates/apiserver.crt"}}]
END
until kubectl get --raw /readyz; do sleep 1; done
for name in partita etcd; do ctr --namespace k8s.io images import $name.tar; done

access=(--kubeconfig "$KUBECONFIG")
kube-scheduler "${access[@]}" --leader-elect=false &
kube-controller-manager "${access[@]}" --leader-elect=false --flex-volume-plugin-dir "$bed/plugins" \
    --service-account-private-key-file accounts.key --root-ca-file certificates/apiserver.crt &
kubelet "${access[@]}" --container-runtime-endpoint unix:///run/containerd/containerd.sock --volume-plugin-dir "$bed/plugins" \
    --protect-kernel-defaults --cgroups-per-qos=false --enforce-node-allocatable= --oom-score-adj 0 \
    --fail-swap-on=false --eviction-hard= --image-gc-high-threshold 100 &
until kubectl get serviceaccount default && kubectl wait node bed --for condition=Ready; do sleep 1; done
