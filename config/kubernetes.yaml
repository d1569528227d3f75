# This manifest runs an app with a sidecar in each pod, on Kubernetes 1.30 or later. Set the image
# names and create the Secrets before you apply it. config/manual/kubernetes.md has the steps, and one
# more for pods that run without the label `sessioncast`.

# The sidecars find each other through this headless Service.
apiVersion: v1
kind: Service
metadata:
  name: shop-sessioncast
spec:
  clusterIP: None
  # A sidecar has to find its peers before it can become ready, and while it stops.
  publishNotReadyAddresses: true
  ipFamilyPolicy: PreferDualStack
  selector: { sessioncast: shop }
  ports:
    - { name: gossip, port: 45883, protocol: UDP }
---
# This one lists only ready pods. A new pod that can reach none of them stops the rollout.
# A Service's name may have 63 characters, which leaves 45 for what replaces "shop".
apiVersion: v1
kind: Service
metadata:
  name: shop-sessioncast-ready
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  selector: { sessioncast: shop }
  ports:
    - { name: gossip, port: 45883, protocol: UDP }
---
# This Service sends requests to the app, in ready pods only.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: { app: shop }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# Sessions are only in the memory of the pods, so evictions must not take all pods at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { sessioncast: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
    # An old pod stops only when a new one has all sessions.
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      # Only pods with a sidecar may have the second label.
      labels: { app: shop, sessioncast: shop }
    spec:
      # This allows 5 s for preStop, 19 s for the app to exit, 120 s for the handover and 6 s to leave.
      terminationGracePeriodSeconds: 150
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        # This group lets the sidecar read the key, and the app use the socket.
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      # Pods are spread so that losing one machine does not lose every copy of the sessions.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
          matchLabelKeys: [pod-template-hash]
      containers:
        # This is your app. On SIGTERM it must finish its requests and exit.
        - name: app
          image: registry.example/shop:1
          env:
            - { name: SESSIONCAST_SOCKET, value: /run/sessioncast/sessioncast.sock }
            # Express and Fastify sign their cookies with this, so all pods need the same value.
            - name: SESSION_SECRET
              valueFrom:
                secretKeyRef: { name: shop, key: SESSION_SECRET, optional: true }
          ports:
            - { name: http, containerPort: 3000 }
          readinessProbe:
            tcpSocket: { port: http }
            periodSeconds: 2
          lifecycle:
            # Load balancers still send requests for a moment after the pod was deleted.
            preStop:
              sleep: { seconds: 5 }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            # Any non-root user works.
            runAsUser: 1001
            runAsGroup: 1001
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: sessioncast, mountPath: /run/sessioncast }
      initContainers:
        # The exporter answers Prometheus and the sidecar's probes, so it starts first.
        - name: sessioncast-exporter
          image: registry.example/sessioncast:1
          # This makes it a native sidecar, which starts before the app and stops after it.
          restartPolicy: Always
          # An app with OpenTelemetry may be using the default port.
          args: [exporter, --host, "::", --port, "9883"]
          ports:
            - { name: sessioncast, containerPort: 9883 }
          # An exporter that hangs is restarted before the sidecar would be.
          livenessProbe:
            httpGet: { path: /, port: 9883 }
            initialDelaySeconds: 30
            timeoutSeconds: 10
            terminationGracePeriodSeconds: 1
          resources:
            requests: { cpu: 20m, memory: 40Mi }
            limits: { memory: 128Mi }
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
            runAsUser: 1000
            runAsGroup: 1000
          volumeMounts:
            - { name: sessioncast, mountPath: /run/sessioncast, readOnly: true }
        - name: sessioncast
          image: registry.example/sessioncast:1
          restartPolicy: Always
          args: [start]
          # Settings are environment variables, so that `kubectl exec` has them, too.
          env:
            - { name: SESSIONCAST_CLUSTER, value: shop }
            - { name: SESSIONCAST_SOCKET, value: /run/sessioncast/sessioncast.sock }
            - { name: SESSIONCAST_GOSSIP_MODE, value: unicast }
            - { name: SESSIONCAST_GOSSIP_PEERS, value: shop-sessioncast }
            - { name: SESSIONCAST_GOSSIP_READY_PEERS, value: shop-sessioncast-ready }
            - { name: SESSIONCAST_GOSSIP_INTERFACE, value: auto }
            - { name: SESSIONCAST_GOSSIP_KEY_FILE, value: /run/secrets/sessioncast/key }
            # The last pod waits this long for a successor.
            - { name: SESSIONCAST_LOCAL_LINGER_MS, value: 2m }
            - { name: SESSIONCAST_SESSIONS_BYTES_MAX, value: 100MiB }
          ports:
            - { name: gossip, containerPort: 45883, protocol: UDP }
          # The app starts when this passes. The restart after five minutes reads a corrected Secret.
          startupProbe:
            # Istio sends HTTP probes through its proxy, which may start only after this has passed.
            exec: { command: [sessioncast, health, --ready] }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe:
            httpGet: { path: /readyz, port: 9883 }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # A restart discards this pod's copy of the sessions, so this probe is lenient.
          livenessProbe:
            httpGet: { path: /healthz, port: 9883 }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 5
            terminationGracePeriodSeconds: 10
          # Both memory figures follow from SESSIONCAST_SESSIONS_BYTES_MAX by the rules in manual/sizing.md.
          # The CPU request covers about 125 saves per second in the whole cluster; see manual/kubernetes.md.
          # A CPU limit would stall the sidecar, and with it each request of the app.
          resources:
            requests: { cpu: 100m, memory: 280Mi }
            limits: { memory: 524Mi }
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
            runAsUser: 1000
            runAsGroup: 1000
          volumeMounts:
            - { name: sessioncast, mountPath: /run/sessioncast }
            - { name: sessioncast-key, mountPath: /run/secrets/sessioncast, readOnly: true }
      volumes:
        # On disk, this volume would keep the cluster autoscaler from removing the machine.
        - name: sessioncast
          emptyDir: { medium: Memory }
        - name: sessioncast-key
          secret:
            secretName: shop-sessioncast
            # This is 0440. Versions of YAML disagree on how to write an octal number.
            defaultMode: 288
