# Made from deploy/helm/millrace by scripts/manifests.
# TaskManagers need no persistent disk: the state of jobs is in their checkpoints.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-taskmanager
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/component: taskmanager
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
    rollingUpdate:
      # Start the new pod first, so that the old one has slots to hand its tasks to.
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/component: taskmanager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: millrace
        app.kubernetes.io/component: taskmanager
      annotations:
        checksum/options: "689d61947a11baf298057bace2436de219a0b20a606f5dda0b1803261c25a5d0"
        # Its local data is only a copy.
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      serviceAccountName: millrace-taskmanager
      automountServiceAccountToken: false
      # Longer than taskmanager.drain.timeout, in which it hands over its tasks.
      terminationGracePeriodSeconds: 125
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: millrace
              app.kubernetes.io/component: taskmanager
      containers:
        - name: taskmanager
          ports:
            - name: data
              containerPort: 6121
          command:
            - millrace
            - taskmanager
            - --jobmanager
            - millrace-jobmanager-1:6123,millrace-jobmanager-2:6123,millrace-jobmanager-3:6123
            - --listen
            - $(POD_IP):6121
            - --data-dir
            - /var/lib/millrace
            - --file-root
            - /shared
            - -D
            - taskmanager.resource-id=$(POD_NAME)
          env:
            - name: MILLRACE_CONFIG
              value: /etc/millrace/millrace.toml
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Where other TaskManagers send records.
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          # The data port opens after the TaskManager has found the leading JobManager.
          startupProbe:
            tcpSocket:
              port: data
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            tcpSocket:
              port: data
            periodSeconds: 5
          livenessProbe:
            tcpSocket:
              port: data
            periodSeconds: 10
            timeoutSeconds: 5
            # The port is closed between losing a registration and registering again.
            failureThreshold: 30
          image: "millrace:0.8.0"
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 200m
              memory: 512Mi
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
        - name: data
          emptyDir:
            sizeLimit: 20Gi
        - name: configuration
          configMap:
            name: millrace-configuration
        - name: scratch
          emptyDir:
            sizeLimit: 1Gi
        - name: shared
          persistentVolumeClaim:
            claimName: millrace-shared
