# Three JobManagers, one of which is the leader. A pod's ordinal is its member id, so ordinals start at 1.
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
  # The group needs a majority to form, so a pod must not wait for the previous one to be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    # Update one pod at a time, and wait until it responds.
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/component: jobmanager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: millrace
        app.kubernetes.io/component: jobmanager
    spec:
      automountServiceAccountToken: false
      # The variables for the Services millrace-… would look like options.
      enableServiceLinks: false
      # Time to finish open requests and notify the other members.
      terminationGracePeriodSeconds: 30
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
          image: millrace
          command:
            - /bin/sh
            - -c
            # The number at the end of the pod's name is the member's id.
            - >-
              exec millrace jobmanager
              --id "${HOSTNAME##*-}"
              --peers 1=millrace-jobmanager-1.millrace-jobmanager:6123:8081,2=millrace-jobmanager-2.millrace-jobmanager:6123:8081,3=millrace-jobmanager-3.millrace-jobmanager:6123:8081
              --rpc 0.0.0.0:6123
              --listen 0.0.0.0:8081
              --data-dir /var/lib/millrace
              --file-root /shared
          env:
            - name: MILLRACE_CONFIG
              value: /etc/millrace/millrace.toml
            # The first admin token, if you set one (README.md). Otherwise the leader logs a new one once.
            - name: MILLRACE_SECURITY_AUTHENTICATION_ADMIN_TOKEN
              valueFrom:
                secretKeyRef:
                  name: millrace-admin
                  key: token
                  optional: true
            # Encrypts the tenants' secrets, if you set it (README.md). Otherwise tenants cannot store any.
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
          # Ready if it is the leader or knows the leader. Without a leader it returns 503.
          readinessProbe:
            httpGet:
              path: /config
              port: rest
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Checks only that the process is alive: restarts do not help a group without a majority.
          livenessProbe:
            tcpSocket:
              port: rpc
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /var/lib/millrace
            - name: shared
              mountPath: /shared
            - name: configuration
              mountPath: /etc/millrace
              readOnly: true
            - name: scratch
              mountPath: /tmp
      volumes:
        - name: shared
          persistentVolumeClaim:
            claimName: millrace-shared
        - name: configuration
          configMap:
            name: millrace-configuration
        - name: scratch
          emptyDir:
            sizeLimit: 1Gi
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
