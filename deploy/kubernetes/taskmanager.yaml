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
      # Start the new pod first, so that jobs that lose a TaskManager find slots at once.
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
    spec:
      automountServiceAccountToken: false
      # The variables for the Services millrace-… would look like options.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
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
          image: millrace
          command:
            - millrace
            - taskmanager
            - --jobmanager
            - millrace-jobmanager-1.millrace-jobmanager:6123,millrace-jobmanager-2.millrace-jobmanager:6123,millrace-jobmanager-3.millrace-jobmanager:6123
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
          ports:
            - name: data
              containerPort: 6121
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
          resources:
            requests:
              cpu: "2"
              memory: 2Gi
            limits:
              memory: 4Gi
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
        - name: data
          emptyDir:
            sizeLimit: 20Gi
        - name: shared
          persistentVolumeClaim:
            claimName: millrace-shared
        - name: configuration
          configMap:
            name: millrace-configuration
        - name: scratch
          emptyDir:
            sizeLimit: 1Gi
