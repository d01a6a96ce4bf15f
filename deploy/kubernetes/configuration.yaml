# Configuration shared by all processes. `millrace config --describe` lists the options.
apiVersion: v1
kind: ConfigMap
metadata:
  name: millrace-configuration
  labels:
    app.kubernetes.io/name: millrace
data:
  millrace.toml: |
    # The volume that all pods share (storage.yaml).
    "high-availability.storageDir" = "/shared/millrace"
    "taskmanager.numberOfTaskSlots" = 2
