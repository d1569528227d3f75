# This patch takes the sidecar's settings from the user's ConfigMap. The Services' names come from
# annotations, because references.yaml cannot point at single variables.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  template:
    metadata:
      annotations:
        sessioncast-peers: shop-sessioncast
        sessioncast-ready-peers: shop-sessioncast-ready
    spec:
      initContainers:
        # A patch moves the containers that it names to the front.
        - name: sessioncast-exporter
        - name: sessioncast
          envFrom: [{ configMapRef: { name: shop-sessioncast } }]
          env:
            - { name: SESSIONCAST_CLUSTER, $patch: delete }
            - name: SESSIONCAST_GOSSIP_PEERS
              value: null
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['sessioncast-peers']" }
            - name: SESSIONCAST_GOSSIP_READY_PEERS
              value: null
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['sessioncast-ready-peers']" }
