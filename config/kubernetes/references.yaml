# With this, the sidecar's settings follow the Services when namePrefix or nameSuffix renames them.
nameReference:
  - kind: Service
    fieldSpecs:
      - { kind: Deployment, path: spec/template/metadata/annotations/sessioncast-peers }
      - { kind: Deployment, path: spec/template/metadata/annotations/sessioncast-ready-peers }
