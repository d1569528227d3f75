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
