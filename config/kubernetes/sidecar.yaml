# This patch defines the sidecar. `npm run generate` copies it and the Services into ../kubernetes.yaml.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  template:
    metadata:
      labels: { sessioncast: shop }
    spec:
      # For a Helm chart, paste from here to the end.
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
