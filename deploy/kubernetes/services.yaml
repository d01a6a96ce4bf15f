# Gives each JobManager a DNS name for the other members and the TaskManagers. The name must resolve before the pod is
# ready, or the group could never form.
apiVersion: v1
kind: Service
metadata:
  name: millrace-jobmanager
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/component: jobmanager
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/component: jobmanager
  ports:
    - name: rpc
      port: 6123
      targetPort: rpc
    - name: rest
      port: 8081
      targetPort: rest
---
# The address for clients: `millrace run -m millrace-rest:8081`. Followers forward requests to the leader.
apiVersion: v1
kind: Service
metadata:
  name: millrace-rest
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/component: jobmanager
spec:
  selector:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/component: jobmanager
  ports:
    - name: rest
      port: 8081
      targetPort: rest
