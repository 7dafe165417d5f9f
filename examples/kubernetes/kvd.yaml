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
      containers:
        - name: kvd
          image: registry.example.com/kvd
          # Pod kvd-0 is node 1.
          command:
            - sh
            - -c
            - >-
              exec kvd --id $(expr ${HOSTNAME##*-} + 1)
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
