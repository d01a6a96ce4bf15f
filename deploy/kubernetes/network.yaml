# These manifests neither encrypt nor authenticate internal traffic, so only Millrace's pods may reach those ports. REST
# is open to all pods of the cluster; narrow `from` to your clients.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-jobmanager
  labels:
    app.kubernetes.io/name: millrace
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/component: jobmanager
  policyTypes:
    - Ingress
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: millrace
      ports:
        - port: rpc
    - from:
        - namespaceSelector: {}
      ports:
        - port: rest
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-taskmanager
  labels:
    app.kubernetes.io/name: millrace
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/component: taskmanager
  policyTypes:
    - Ingress
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: millrace
              app.kubernetes.io/component: taskmanager
      ports:
        - port: data
