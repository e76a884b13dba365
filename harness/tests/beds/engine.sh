# What the beds with containers share: a machine that an engine can't change, and the archives `partita.tar` and `etcd.tar` of the
# images `localhost/partita:bed` and `localhost/etcd:bed`.
bed=$PWD node=10.99.0.1

# Engines write to the machine's folders, kernel settings and control groups. Give them private or read-only ones.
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

image() { # NAME PROGRAM
    mkdir -p "$1-image"/files/{bin,tmp,etc}
    (
        cd "$1-image"
        chmod 1777 files/tmp
        cp "$2" "$(command -v busybox)" files/bin
        for name in sh cat sleep; do ln -s busybox files/bin/$name; done
        ldd "$2" | grep -o '/[^ ]*' | xargs -r cp --parents -Lt files
        tar -cf layer -C files .
        jq -n --arg sum "sha256:$(sha256sum layer | cut -d' ' -f1)" --arg cpu "$(dpkg --print-architecture)" '{
            os: "linux", architecture: $cpu, rootfs: {type: "layers", diff_ids: [$sum]},
            config: {User: "991", Env: ["PATH=/bin"], Cmd: ["sleep", "1d"], ExposedPorts: {"2379/tcp": {}, "2380/tcp": {}}}}' >settings
        jq -n --arg tag "localhost/$1:bed" '[{RepoTags: [$tag], Config: "settings", Layers: ["layer"]}]' >manifest.json
        tar -cf "../$1.tar" manifest.json settings layer
    )
    rm -r "$1-image"
}
image partita "$PARTITA"
image etcd "$(command -v etcd)"
