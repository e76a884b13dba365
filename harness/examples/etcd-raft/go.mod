module example/etcd-raft

go 1.26

require (
	go.etcd.io/raft/v3 v3.7.0
	google.golang.org/protobuf v1.36.11
	partita/host v0.0.0
	partita/trace/etcd-raft v0.0.0
)

require partita v0.0.0 // indirect

replace (
	partita => ../../bindings/go
	partita/host => ../../bindings/host/go
	partita/trace/etcd-raft => ../../bindings/trace/etcd-raft
)
