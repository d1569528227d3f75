# This component adds the sidecar to each Deployment with the label `sessioncast: enabled`, and takes
# its settings from the ConfigMap `sessioncast`. config/manual/kubernetes.md has the steps.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [services.yaml]
configurations: [references.yaml]
patches:
  - path: sidecar.yaml
    target: { kind: Deployment, labelSelector: sessioncast=enabled }
  - path: settings.yaml
    target: { kind: Deployment, labelSelector: sessioncast=enabled }
  # The ConfigMaps are named after the cluster too. Since a patch renames this one first, an overlay
  # can still merge settings into it as `sessioncast`, if the overlay's entry names no namespace.
  - patch: |
      - { op: replace, path: /metadata/name, value: shop-sessioncast }
    target: { kind: ConfigMap, name: sessioncast }
replacements:
  # A patch could not mount the socket without knowing the names of the app's containers.
  - source: { kind: ConfigMap, name: shop-sessioncast-mount, fieldPath: data.path }
    targets:
      - select: { kind: Deployment, labelSelector: sessioncast=enabled }
        fieldPaths: ["spec.template.spec.containers.*.volumeMounts.[name=sessioncast].mountPath"]
        options: { create: true }
  # The cluster's name replaces "shop", so that two apps stay apart in a namespace, and under one parent.
  - source: { kind: ConfigMap, name: sessioncast, fieldPath: data.SESSIONCAST_CLUSTER }
    targets:
      - select: { kind: Deployment, labelSelector: sessioncast=enabled }
        fieldPaths:
          - spec.template.metadata.labels.sessioncast
          - spec.template.metadata.annotations.sessioncast-peers
          - spec.template.metadata.annotations.sessioncast-ready-peers
          - spec.template.spec.initContainers.[name=sessioncast].envFrom.0.configMapRef.name
          - spec.template.spec.volumes.[name=sessioncast-key].secret.secretName
        options: { delimiter: "-" }
      - select: { kind: ConfigMap, name: shop-sessioncast-mount }
        fieldPaths: [metadata.name]
        options: { delimiter: "-" }
      - select: { kind: ConfigMap, name: sessioncast }
        fieldPaths: [metadata.name]
        options: { delimiter: "-" }
      - select: { kind: Service, name: shop-sessioncast-ready }
        fieldPaths: [metadata.name, spec.selector.sessioncast]
        options: { delimiter: "-" }
      - select: { kind: Service, name: shop-sessioncast }
        fieldPaths: [metadata.name, spec.selector.sessioncast]
        options: { delimiter: "-" }
configMapGenerator:
  - name: shop-sessioncast-mount
    literals: [path=/run/sessioncast]
    options:
      annotations: { config.kubernetes.io/local-config: "true" }
