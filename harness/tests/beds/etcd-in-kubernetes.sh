# A StatefulSet of three etcd pods in the bed `kubernetes.sh`. The bed has no DNS, so they find each other in a folder.
mkdir -m 1777 peers
kubectl create --filename - <<END
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  template:
    metadata: {labels: {app: etcd}}
    spec:
      volumes: [{name: data, emptyDir: {}}, {name: peers, hostPath: {path: "$PWD/peers"}}]
      containers:
      - name: etcd
        image: localhost/etcd:bed
        ports: [{containerPort: 2379}, {containerPort: 2380}]
        env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
        volumeMounts: [{name: data, mountPath: /data}, {name: peers, mountPath: /peers}]
        command:
        - sh
        - -c
        - |
          cd /peers
          [ -s \$HOSTNAME ] || echo "\$HOSTNAME=http://\$IP:2380" >\$HOSTNAME
          until [ -s etcd-0 -a -s etcd-1 -a -s etcd-2 ]; do sleep 1; done
          exec etcd --name \$HOSTNAME --data-dir /data/etcd --initial-cluster \`cat etcd-0\`,\`cat etcd-1\`,\`cat etcd-2\` \\
            --logger zap --heartbeat-interval 50 --election-timeout 500 \\
            --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://\$IP:2380 \\
            --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://\$IP:2379
END
kubectl wait statefulset/etcd --for 'jsonpath={.status.readyReplicas}=3' --timeout 300s
