# A Prometheus configuration for a three-node kvd cluster on this host. Use one job for each cluster.
scrape_configs:
  - job_name: kvd
    static_configs: [{targets: ["127.0.0.1:6101", "127.0.0.1:6102", "127.0.0.1:6103"]}]
rule_files: [alerts.yml]
