# Partita with the programs that its targets and networks need.
#
#   docker build -t partita .
#   mkdir -p runs
#   docker run --rm --user "$(id -u):$(id -g)" -v "$PWD/runs:/runs" partita run --runs-dir /runs
#   docker run --rm --user "$(id -u):$(id -g)" -v "$PWD/runs:/runs" partita matrix --dir /runs/night
#
# The folder must be writable by the container's user, and one that Docker creates belongs to root. With Podman or rootless
# Docker, where you are the container's root, say --user root.
#
# It needs no privileges: links are then cut by forwarders on loopback. Network namespaces and clock faults need
# --user root --cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_PTRACE --security-opt apparmor=unconfined
# --security-opt seccomp=unconfined. Disk faults also need --device /dev/fuse.
# `docker run --rm partita doctor` says what is allowed.
FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --release --locked

FROM debian:bookworm-slim
RUN apt-get update -qq \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends etcd-server etcd-client iproute2 iptables \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 1000 --create-home partita && mkdir /runs && chown partita /runs
COPY --from=build /src/target/release/partita /usr/local/bin/partita
USER 1000
WORKDIR /home/partita
ENTRYPOINT ["partita"]
CMD ["run", "--runs-dir", "/runs"]
