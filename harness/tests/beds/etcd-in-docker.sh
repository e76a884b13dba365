# Three etcd containers in the bed `docker.sh`, labelled as the compose project `db`.
docker network create --subnet 10.99.2.0/24 db
peers=etcd1=http://10.99.2.11:2380,etcd2=http://10.99.2.12:2380,etcd3=http://10.99.2.13:2380
for n in 1 2 3; do
    docker run --detach --name etcd$n --label com.docker.compose.project=db --network db --ip 10.99.2.1$n localhost/etcd:bed \
        etcd --name etcd$n --data-dir /tmp/etcd --initial-cluster $peers --logger zap --heartbeat-interval 50 --election-timeout 500 \
        --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://10.99.2.1$n:2380 \
        --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.99.2.1$n:2379
done
# What `docker compose run` leaves behind is no node.
docker create --name once --label com.docker.compose.project=db --label com.docker.compose.oneoff=True localhost/etcd:bed
