# Kubernetes with one node, and the image `localhost/partita:bed` of the program $PARTITA. See `bed.rs` for how it is started.
bed=$PWD node=10.99.0.1

# The kubelet and the runtime write to the machine's folders, kernel settings and control groups. Give them private or read-only ones.
for folder in /run /var/lib /var/log; do
    mkdir -p "private$folder"
    mount --bind "private$folder" $folder
done
mkdir changes scratch
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$bed/changes,workdir=$bed/scratch" /etc
findmnt -lno TARGET -t cgroup,cgroup2 | xargs -n1 mount -o remount,bind,ro
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
expected() { echo "$2" >"setting-${1##*/}" && mount --bind "setting-${1##*/}" "/proc/sys/$1"; }
expected vm/overcommit_memory 1
expected vm/panic_on_oom 0
expected kernel/panic 10
expected kernel/panic_on_oops 1
expected kernel/keys/root_maxkeys 1000000
expected kernel/keys/root_maxbytes 25000000
mount --make-rshared /
cat >runc-without-cgroups <<'END'
#!/bin/sh
for word; do
    if [ "$last" = --bundle ]; then
        config=$(jq 'del(.linux.cgroupsPath, .linux.resources)' "$word/config.json") && printf %s "$config" >"$word/config.json"
    fi
    last=$word
done
exec runc --rootless=true "$@"
END
chmod +x runc-without-cgroups

hostname bed
rm -f /etc/hosts /etc/resolv.conf
echo "127.0.0.1 localhost
$node bed" >/etc/hosts
touch /etc/resolv.conf
ip link set lo up
ip link add nowhere up type bridge
ip address add $node/24 dev nowhere
ip route add default dev nowhere

# The image also serves as the pods' sandbox.
mkdir -p image/bin image/tmp image/etc networks
chmod 1777 image/tmp
cp "$PARTITA" "$(command -v busybox)" image/bin
ln -s busybox image/bin/sh
ldd "$PARTITA" | grep -o '/[^ ]*' | xargs cp --parents -Lt image
tar -cf layer -C image .
jq -n --arg sum "sha256:$(sha256sum layer | cut -d' ' -f1)" --arg cpu "$(dpkg --print-architecture)" '{
    os: "linux", architecture: $cpu, rootfs: {type: "layers", diff_ids: [$sum]},
    config: {User: "991", Env: ["PATH=/bin"], Cmd: ["busybox", "sleep", "1d"]}}' >settings
jq -n '[{RepoTags: ["localhost/partita:bed"], Config: "settings", Layers: ["layer"]}]' >manifest.json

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
tar -c manifest.json settings layer | ctr --namespace k8s.io images import -

access=(--kubeconfig "$KUBECONFIG")
kube-scheduler "${access[@]}" --leader-elect=false &
kube-controller-manager "${access[@]}" --leader-elect=false --flex-volume-plugin-dir "$bed/plugins" \
    --service-account-private-key-file accounts.key --root-ca-file certificates/apiserver.crt &
kubelet "${access[@]}" --container-runtime-endpoint unix:///run/containerd/containerd.sock --volume-plugin-dir "$bed/plugins" \
    --protect-kernel-defaults --cgroups-per-qos=false --enforce-node-allocatable= --oom-score-adj 0 \
    --fail-swap-on=false --eviction-hard= --image-gc-high-threshold 100 &
until kubectl get serviceaccount default && kubectl wait node bed --for condition=Ready; do sleep 1; done
