# Three machines, `one`, `two` and `three`, behind real SSH servers. Each has its own network, and its own /tmp and /var/tmp in the
# folder of its name. The user `guest` may use FUSE.
# `ip link set one down` cuts a cable. See `bed.rs` for how it is started.
bed=$PWD
mount -t tmpfs tmpfs /run
mkdir /run/sshd bin
cat >users <<END
root:*:0:0::/:/bin/sh
sshd:*:990:990::/:/bin/false
guest:*:991:991::/:/bin/sh
END
mount --bind users /etc/passwd
ssh-keygen -qt ed25519 -N '' -f server
ssh-keygen -qt ed25519 -N '' -f client
echo "* $(cat server.pub)" >known_hosts
cat >config <<END
User guest
BatchMode yes
IdentitiesOnly yes
IdentityFile $bed/client
UserKnownHostsFile $bed/known_hosts
END
if [ -e /dev/fuse ]; then
    mknod -m 666 fuse c 10 229
    mount --bind fuse /dev/fuse
fi
# The servers see nothing of our /tmp.
cp server client.pub /run
cp "$(command -v sshd)" /run/sshd
number=0
for name in one two three; do
    number=$((number + 1))
    mkdir -m 1777 $name
    ip netns add $name
    ip link add $name type veth peer name cable netns $name
    ip address add 10.99.$number.1/30 dev $name
    ip -n $name address add 10.99.$number.2/30 dev cable
    ip link set $name up
    ip -n $name link set cable up
    ip -n $name link set lo up
    printf 'Host %s\nHostName 10.99.%s.2\n' $name $number >>config
    ip netns exec $name sh -ec "mount --bind $name /var/tmp; mount --bind /var/tmp /tmp; cd /
        exec /run/sshd/sshd -De -f /dev/null -h /run/server -o AuthorizedKeysFile=/run/client.pub -o StrictModes=no" &
    until ssh -F config $name true; do sleep 0.2; done </dev/null
done
printf '#!/bin/sh\nexec %s -F %s/config "$@"\n' "$(command -v ssh)" "$bed" >bin/ssh
chmod +x bin/ssh
