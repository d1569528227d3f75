# Alert rules for Prometheus. Setup: manual/operating.md. Codes: manual/reference/warnings.md.
groups:
  - name: sessioncast
    rules:
      - alert: SessioncastDown
        expr: sessioncast_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The sidecar on {{ $labels.instance }} is down, so its app has no sessions"
          description: "Run sessioncast doctor there: it shows why the sidecar is not running."
      - alert: SessioncastExporterDown
        expr: up{job="sessioncast"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The sessioncast exporter on {{ $labels.instance }} is down"
          description: "Start sessioncast exporter there."
      - alert: SessioncastNotReady
        expr: sessioncast_ready == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The node on {{ $labels.instance }} is not ready"
          description: "Run sessioncast doctor there. Do not restart other nodes until it is ready."
      - alert: SessioncastRestarts
        expr: resets(sessioncast_uptime_seconds[10m]) > 3
        labels:
          severity: critical
        annotations:
          summary: "The sidecar on {{ $labels.instance }} keeps restarting"
          description: "Read its log: journalctl --unit sessioncast"
      - alert: SessioncastProblem
        expr: >-
          sessioncast_warning{severity="critical", code!~"[A-Z].*"} == 1
          unless ignoring (severity) sessioncast_warning{severity="warning"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "sessioncast on {{ $labels.instance }}: {{ $labels.code }}"
          description: "Run sessioncast doctor there: it shows the cause and the fix."
      - alert: SessioncastWarning
        expr: sessioncast_warning{severity="warning"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "sessioncast on {{ $labels.instance }}: {{ $labels.code }}"
          description: "Run sessioncast doctor there: it shows the cause and the fix."
      - alert: SessioncastLate
        expr: sessioncast_replication_lag_seconds > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Changes made on {{ $labels.instance }} reach other nodes late"
          description: "Raise gossip.rateBytesPerSecondMax if the network can take it."
  # A warning has both severities while it affects users. The sidecar has already waited to see
  # that the harm goes on, so this rule does not wait again.
  - name: sessioncast-harm
    interval: 10s
    rules:
      - alert: SessioncastUsersAffected
        expr: >-
          sessioncast_warning{severity="critical"} == 1
          and ignoring (severity) sessioncast_warning{severity="warning"}
        labels:
          severity: critical
        annotations:
          summary: "sessioncast on {{ $labels.instance }} affects users now: {{ $labels.code }}"
          description: "Run sessioncast doctor there: it shows the cause and the fix."
