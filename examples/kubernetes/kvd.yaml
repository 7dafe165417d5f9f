# Runs a three-node kvd cluster. Set `image` to an image that contains kvd and a shell.
# Every pod that can reach these ports can change the data. To require TLS and users, see
# include/raftkit/docs/operations/securing-servers.md.
apiVersion: v1
kind: Service
metadata:
  name: kvd
spec:
  clusterIP: None
  # The nodes must resolve each other's names before they can elect a leader and become ready.
  publishNotReadyAddresses: true
  selector: {app: kvd}
  ports:
    - {name: client, port: 6101}
    - {name: peer, port: 7101}
---
# Keeps the quorum while Kubernetes nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kvd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvd
spec:
  serviceName: kvd
  replicas: 3
  # The default policy would wait for the first pod to become ready, which it cannot do alone.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: kvd}
  template:
    metadata:
      labels: {app: kvd}
    spec:
      # Two pods on one Kubernetes node would lose the quorum together with that node.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: kvd}
      containers:
        - name: kvd
          image: registry.example.com/kvd
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # Give each new cluster its own name. It must never change after the first start.
            - {name: CLUSTER_NAME, value: kvd}
            - {name: CLUSTER_DOMAIN, value: cluster.local}
          # Pod kvd-0 is node 1. Redirects use its full DNS name, which resolves in every namespace.
          command:
            - sh
            - -c
            - >-
              id=$(expr ${POD##*-} + 1);
              exec kvd --id $id --cluster-name $CLUSTER_NAME
              --client-peers $id=$POD.kvd.$NAMESPACE.svc.$CLUSTER_DOMAIN:6101
              --cluster 1=kvd-0.kvd:7101,2=kvd-1.kvd:7101,3=kvd-2.kvd:7101
              --client :6101 --data /var/lib/kvd/data
          readinessProbe:
            httpGet: {path: /readyz, port: 6101}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
