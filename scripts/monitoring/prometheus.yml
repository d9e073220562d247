# A Prometheus for a cluster of ./scripts/start: prometheus --config.file=scripts/monitoring/prometheus.yml
global:
  scrape_interval: 5s
  evaluation_interval: 5s
  # Alerts link to the manual in this console.
  external_labels: { console_url: "http://127.0.0.1:7401" }
rule_files: [alerts.yml]
# Alertmanager sends the alerts to people:
# alerting: { alertmanagers: [{ static_configs: [{ targets: ["127.0.0.1:9093"] }] }] }
scrape_configs:
  - job_name: rollcall
    # If the cluster has TLS and tokens, Prometheus needs the authority, and a token with the right to read:
    # scheme: https
    # tls_config: { ca_file: /etc/prometheus/rollcall-ca.crt }
    # authorization: { credentials_file: /etc/prometheus/rollcall-token }
    static_configs:
      - targets: ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]
