# Made from deploy/helm/millrace by scripts/manifests.
# The JobManagers, one of which is the leader. A pod's ordinal is its member id, so ordinals start at 1.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace-jobmanager
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/component: jobmanager
spec:
  serviceName: millrace-jobmanager
  replicas: 3
  ordinals:
    start: 1
  # A group forms when its members reach each other, so a pod must not wait for the previous one to be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # Time for the Services of all nodes to lead to a new pod, before the next one goes.
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/component: jobmanager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: millrace
        app.kubernetes.io/component: jobmanager
      annotations:
        # A process reads its configuration when it starts.
        checksum/configuration: "66fced97418e92a7be3c69bed040614f258cf9dcdc25095d440d5ad0b20587f3"
    spec:
      serviceAccountName: millrace-jobmanager
      automountServiceAccountToken: false
      # Time to finish open requests and hand over the leadership.
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Two members on one node would fail together.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: millrace
                    app.kubernetes.io/component: jobmanager
      containers:
        - name: jobmanager
          command:
            - /bin/sh
            - -c
            # The number at the end of the pod's name is the member's id.
            - >-
              exec millrace jobmanager
              --id "${HOSTNAME##*-}"
              --peers 1=millrace-jobmanager-1:6123:8081,2=millrace-jobmanager-2:6123:8081,3=millrace-jobmanager-3:6123:8081
              --rpc 0.0.0.0:6123
              --listen 0.0.0.0:8081
              --data-dir /var/lib/millrace
              --file-root /shared
          env:
            - name: MILLRACE_CONFIG
              value: /etc/millrace/millrace.toml
            # The first admin token. Without it the leader logs a new one once.
            - name: MILLRACE_SECURITY_AUTHENTICATION_ADMIN_TOKEN
              valueFrom:
                secretKeyRef:
                  name: millrace-admin
                  key: token
                  optional: true
            # Encrypts the tenants' secrets. Without it tenants cannot store any.
            - name: MILLRACE_SECURITY_SECRETS_KEY
              valueFrom:
                secretKeyRef:
                  name: millrace-secrets
                  key: key
                  optional: true
          ports:
            - name: rpc
              containerPort: 6123
            - name: rest
              containerPort: 8081
          startupProbe:
            tcpSocket:
              port: rpc
            periodSeconds: 2
            failureThreshold: 60
          # Ready if it knows the leader, has the data and votes.
          readinessProbe:
            httpGet:
              path: /ready
              port: rest
              scheme: HTTP
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # Checks only that the process is alive: restarts do not help a group without a majority.
          livenessProbe:
            tcpSocket:
              port: rpc
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          image: "millrace:0.8.0"
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /var/lib/millrace
            - name: scratch
              mountPath: /tmp
            - name: shared
              mountPath: /shared
            - name: configuration
              mountPath: /etc/millrace
              readOnly: true
      volumes:
        - name: configuration
          configMap:
            name: millrace-configuration
        - name: scratch
          emptyDir:
            sizeLimit: 1Gi
        - name: shared
          persistentVolumeClaim:
            claimName: millrace-shared
  volumeClaimTemplates:
    # Holds the metadata log. The disk must not lose acknowledged writes.
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 10Gi
