apiVersion: apps/v1
kind: Deployment
metadata:
  name: outbox
spec:
  replicas: 2
  minReadySeconds: 30 # a rollout stops if new pods exit, as when the broker refuses their password
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: outbox}
  template:
    metadata:
      labels: {app.kubernetes.io/name: outbox}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
      # 30 s to drain, then time to release shards and partitions and to export the last spans.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: outbox}
      containers:
        - name: outbox
          image: outbox
          args: [run]
          envFrom:
            - secretRef: {name: outbox} # DATABASE_URL and the broker's address
            - configMapRef: {name: outbox}
          env: # unlike a variable, a mounted file follows a rotated password
            - {name: DATABASE_URL, value: ""}
            - {name: DATABASE_URL_FILE, value: /etc/outbox/DATABASE_URL}
          ports:
            - {name: metrics, containerPort: 9464}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz/serve, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp} # for large RabbitMQ, Redis, SQS and Pub/Sub messages
            - {name: secret, mountPath: /etc/outbox, readOnly: true}
      volumes:
        - {name: secret, secret: {secretName: outbox}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: outbox
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: outbox}
