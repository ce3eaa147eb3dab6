# What the jobs in this folder share: a volume, a network policy and the dashboard.
# docs/guide/kubernetes.md shows how to create the Secret that they mount.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rankzero
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 20Gi
---
# Pods with this label accept connections from each other. Policies add up, so Ray needs a second one for
# its operator and job submitter (see rayjob.yaml).
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rankzero
spec:
  podSelector:
    matchLabels: {rankzero: job}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {rankzero: job}
      ports:
        - {protocol: TCP, port: 23000, endPort: 28999}  # rankzero's discovery endpoint
        - {protocol: TCP, port: 29500}                  # rendezvous of torchrun and JAX
        - {protocol: TCP, port: 32768, endPort: 60999}  # ephemeral: the aggregator, NCCL and Gloo
---
# It listens on localhost, so only `kubectl port-forward` reaches it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rankzero-dashboard
spec:
  replicas: 1
  selector:
    matchLabels: {rankzero: dashboard}
  template:
    metadata:
      labels: {rankzero: dashboard}
    spec:
      securityContext: {runAsUser: 1000, runAsGroup: 1000}
      containers:
        - name: dashboard
          image: registry.example.com/train:1
          command: [rankzero, ui, --dir, /data/runs, --port, "6006"]
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: rankzero}
