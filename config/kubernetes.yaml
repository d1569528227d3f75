# This manifest runs an app with a sidecar in each pod, on Kubernetes 1.30 or later. Set the two image
# names and create the Secret before you apply it. config/manual/kubernetes.md has the steps.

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
  selector: { app: shop }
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
    matchLabels: { app: shop }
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
      labels: { app: shop }
    spec:
      # This allows 5 s for preStop, 4 s for the app to exit, 15 s for the handover and 6 s to leave.
      terminationGracePeriodSeconds: 30
      # A Service named sessioncast would add SESSIONCAST_ variables, which the sidecar refuses.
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
      initContainers:
        - name: sessioncast
          image: registry.example/sessioncast:1
          # This makes it a native sidecar, which starts before the app and stops after it.
          restartPolicy: Always
          args: [start]
          # Settings are environment variables, so that probes and `kubectl exec` have them, too.
          env:
            - { name: SESSIONCAST_CLUSTER, value: shop }
            - { name: SESSIONCAST_SOCKET, value: /run/sessioncast/sessioncast.sock }
            # An emptyDir is world-writable, but only these two containers mount it.
            - { name: SESSIONCAST_LOCAL_INSECURE_DIRECTORY, value: "true" }
            - { name: SESSIONCAST_GOSSIP_MODE, value: unicast }
            - { name: SESSIONCAST_GOSSIP_PEERS, value: shop-sessioncast }
            - { name: SESSIONCAST_GOSSIP_INTERFACE, value: auto }
            - { name: SESSIONCAST_GOSSIP_KEY_FILE, value: /run/secrets/sessioncast/key }
            # This is the usual net.core.rmem_max, which a pod cannot raise.
            - { name: SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES, value: "212992" }
            # Both timeouts start at the sidecar's SIGTERM, and must fit in the grace period.
            - { name: SESSIONCAST_GOSSIP_HANDOVER_MS, value: 15s }
            - { name: SESSIONCAST_LOCAL_LINGER_MS, value: 15s }
            - { name: SESSIONCAST_SESSIONS_BYTES_MAX, value: 100MiB }
          ports:
            - { name: gossip, containerPort: 45883, protocol: UDP }
          # The app starts when this passes. It must allow for gossip.discoveryMs plus the join.
          startupProbe:
            exec: { command: [sessioncast, health, --ready] }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe:
            exec: { command: [sessioncast, health, --ready] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # A restart discards this pod's copy of the sessions, so this probe is lenient.
          livenessProbe:
            exec: { command: [sessioncast, health] }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 3
          # Both memory figures follow from SESSIONCAST_SESSIONS_BYTES_MAX by the rules in manual/sizing.md.
          # The CPU request covers about 125 saves per second in the whole cluster; see manual/kubernetes.md.
          # A CPU limit would stall the sidecar, and with it each request of the app.
          resources:
            requests: { cpu: 100m, memory: 280Mi }
            limits: { memory: 524Mi }
          securityContext:
            runAsUser: 1000
            runAsGroup: 1000
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: socket, mountPath: /run/sessioncast }
            - { name: key, mountPath: /run/secrets/sessioncast, readOnly: true }
      containers:
        # This is your app. On SIGTERM it must finish its requests and exit.
        - name: app
          image: registry.example/shop:1
          env:
            - { name: SESSIONCAST_SOCKET, value: /run/sessioncast/sessioncast.sock }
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
            - { name: socket, mountPath: /run/sessioncast }
      volumes:
        - name: socket
          emptyDir: {}
        - name: key
          secret:
            secretName: shop-sessioncast
            # This is 0440. Versions of YAML disagree on how to write an octal number.
            defaultMode: 288
