# Docker, at the socket in $DOCKER_HOST. See `bed.rs` for how it is started.
. "${0%/*}/engine.sh"

printf 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n' >containerd.toml
containerd --config containerd.toml &
dockerd --host "$DOCKER_HOST" --containerd /run/containerd/containerd.sock --iptables=false --oom-score-adjust 0 \
    --add-runtime "bed=$bed/runc-without-cgroups" --default-runtime bed &
until docker version; do sleep 0.5; done
for name in partita etcd; do docker load --input $name.tar; done
